package sheets

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/stack"
	"github.com/goferry/goferry/schedule"
)

// protector applies the stored protection policy to the internal sheets. Its batches are not fenced:
// the queue works without protection, so a rejected policy must never stop a commit.
type protector struct {
	queue  *Queue
	st     *state
	rolled bool  // the fence has just moved to a new sheet, and only that one needs protection
	wrote  *bool // set to true when a batch is sent
}

// protectTimeout bounds how long protection delays the operation that needs it.
const protectTimeout = 20 * time.Second

// run protects the sheets, and logs a failure. It retries refusals too, because a stale read
// causes them.
func (p protector) run(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, protectTimeout)
	defer cancel()
	retries := schedule.WhileFailure(doubting, func(f *grid.Failure) bool { return f.Kind != grid.Denied })
	_, err := schedule.Retry(ctx, retries, func(ctx context.Context) (_ struct{}, err error) {
		defer failure.Recover(&err) // In the user's HTTP client.
		return struct{}{}, p.attempt(ctx)
	})
	if err == nil {
		return
	}

	message := "sheets: the internal sheets are not protected as configured; check Config.Editors and call Initialize"
	if p.isQuotaAtFault(err) {
		message = "sheets: the API quota is exhausted, so the protection of the internal sheets was not checked or renewed; " +
			"the next Initialize does that"
	}
	slog.WarnContext(ctx, message, "spreadsheet", p.queue.client.ID(), "error", err, stack.Attr(err))
}

// isQuotaAtFault reports whether err is due to the quota, which processes that start together soon use up. If the time
// ends during the retry of a throttled request, the last failure is only a timeout.
func (p protector) isQuotaAtFault(err error) bool {
	if grid.CausedByQuota(err) {
		return true
	}
	timedOut := errors.Is(err, context.DeadlineExceeded) && !grid.Rejected(err)
	return timedOut && errors.Is(p.queue.causeOfDelay(), errQuota)
}

func (p protector) attempt(ctx context.Context) error {
	view, err := p.queue.tabs(ctx, p.st.meta.internalTitles()...)
	if err != nil {
		return err
	}
	meta := view.Tabs[metaTitle]
	if meta == nil || p.rolled && !meta.Guarded {
		return nil // The account may be unable to protect sheets.
	}
	var policy grid.Protection
	stored, invalid := p.st.meta.load(protectionKey, &policy)
	if invalid != nil {
		return invalid
	}
	tabs := p.tabs(view)
	if !stored {
		policy.WarningOnly = meta.Guard.WarningOnly
		tabs = slices.DeleteFunc(tabs, func(tab *grid.Tab) bool { return tab.Guarded })
	}
	policy = policy.With(meta.Guard) // Every writer is an editor of the meta sheet.
	err = p.apply(ctx, policy, tabs)
	if grid.Rejected(err) && len(policy.Editors) > 0 && len(meta.Guard.Editors) == 0 {
		// The list may lack the caller, whose address the API does not tell. A protection without a
		// list includes it, so the next attempt finds it among the editors of the meta sheet.
		return cmp.Or(p.apply(ctx, grid.Protection{}, tabs), err)
	}
	return err
}

// tabs returns the sheets to protect.
func (p protector) tabs(view *grid.View) []*grid.Tab {
	tabs := []*grid.Tab{view.Tabs[fence.Title]}
	if id := p.st.fence.SheetID(); tabs[0] == nil || tabs[0].ID < id {
		tabs[0] = &grid.Tab{ID: id} // The view is older than the sheet.
	}
	for _, title := range append(p.st.meta.internalTitles(), fence.PrevTitle) {
		if tab := view.Tabs[title]; tab != nil && !p.rolled {
			tabs = append(tabs, tab)
		}
	}
	return tabs
}

func (p protector) apply(ctx context.Context, policy grid.Protection, tabs []*grid.Tab) error {
	var requests []*sheetsv4.Request
	for _, tab := range tabs {
		requests = append(requests, policy.Apply(tab)...)
	}
	if len(requests) == 0 {
		return nil
	}

	*p.wrote = true
	_, err := p.queue.client.Batch(ctx, requests)
	return err
}
