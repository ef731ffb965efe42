package sheets

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets/internal/fence"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// Initialize creates what is missing of the internal sheets, the fence and the configured tables.
// It blocks until that is done or ctx ends. It is idempotent: call it from several processes at
// once, or again after an error.
//
// If a table already has a visible sheet, its rows are imported once, including those that users
// add before the import ends. Rows that are deleted later do not come back. All rows are checked
// first: an error with [CodeSchemaDrift] lists the cells to correct. If the sheet has rows and
// [Table].Edits is not set, the error has [CodeConfiguration].
//
// If people have damaged the header of a table that is already set up, for example with a title above it, Initialize
// does all its other work and then returns an error that wraps [ErrVisibleHeader]. A server should log that and go on.
//
// A queue written by other software is adopted: Initialize adds the missing columns and
// fingerprints, and redacts the payloads of completed transactions.
//
// Initialize reads the key column of each large table, so that the first write need not wait for that.
//
// Initialize also hides and protects internal sheets that users have unhidden or unprotected. If
// the account lacks permission to protect them, it logs that to the default logger and succeeds.
// It does the same if the quota delays that step by 20 seconds, as it can when processes start together.
//
// Initialize fails if the queue's fence is missing or broken: see [Queue.RepairFence]. Once per
// spreadsheet it checks that the service refuses a repeated commit, and otherwise fails with
// [CodeConfiguration]. That check also logs a warning if the service alters values.
func (q *Queue) Initialize(ctx context.Context) error {
	for _, t := range q.config.Tables {
		if err := t.check(); err != nil {
			return err
		}
	}
	wrote := new(bool)
	if err := q.turnOf(ctx, wrote, q.layFirstFence); err != nil {
		return err
	}
	if err := q.recallLongQueue(ctx); err != nil {
		return errorAfter(err, *wrote)
	}
	if err := q.turnOf(ctx, wrote, q.tidyRows); err != nil {
		return err
	}

	var damagedHeader error
	for _, t := range q.config.Tables {
		err := q.setUpTable(ctx, t, wrote)
		if errors.Is(err, ErrVisibleHeader) {
			damagedHeader = cmp.Or(damagedHeader, err)
		} else if err != nil {
			return err
		}
	}

	// Callers go on after ErrVisibleHeader, so any other failure takes precedence.
	if err := q.finishSetup(ctx, wrote); err != nil {
		return err
	}
	if damagedHeader != nil {
		return errorAfter(damagedHeader, *wrote)
	}
	return nil
}

// setUpTable repeats [Queue.setUp] until the table is ready. Each step takes a turn of its own.
func (q *Queue) setUpTable(ctx context.Context, t Table, wrote *bool) error {
	adoption := new(adoption)
	for done := false; !done; {
		err := q.turnOf(ctx, wrote, func(ctx context.Context) (err error) {
			done, err = q.setUp(ctx, t, adoption)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// finishSetup does the steps of [Queue.Initialize] that come after the tables. It sets wrote if it writes.
func (q *Queue) finishSetup(ctx context.Context, wrote *bool) error {
	var st *state
	err := q.turnOf(ctx, wrote, func(ctx context.Context) (err error) {
		st, err = q.storeSettings(ctx)
		return err
	})
	if err != nil {
		return err
	}

	protector{queue: q, st: st, wrote: wrote}.run(ctx)

	if err := q.turnOf(ctx, wrote, q.testFence); err != nil {
		return errorAfter(err, true) // The service may have applied the repeated commit.
	}
	if err := q.renewPositions(ctx, q.turnOf); err != nil {
		return errorAfter(err, true)
	}
	return ctx.Err()
}

// testFence checks that the service refuses a metadata ID in use, and records that. A test that is
// inconclusive, or that the account may not make, is left to a later call.
func (q *Queue) testFence(ctx context.Context) error {
	st, err := q.read(ctx)
	if err != nil || st.meta.rows[testedKey].text != "" {
		return err
	}
	if q.fence.Full(st.fence) || st.fence.Number < st.fence.BlockFirst { // No entry of its sheet may exist.
		st, err = q.commit(ctx, st, change{})
	}
	if err == nil {
		switch replayed := q.fence.Replay(ctx, st.fence); {
		case replayed == nil:
			return &Error{Code: CodeConfiguration, Detail: "the service accepts a metadata ID that is in use, so the queue cannot keep writers apart; run sheetsq probe and report its result"}
		case grid.Rejected(replayed):
			tested := q.valueTest(ctx, st)
			tested.meta = map[string]string{testedKey: "true"}
			_, err = q.commit(ctx, st, tested)
		}
	}
	if errors.Is(err, &Error{Code: CodeSheetProtected}) || errors.Is(err, &Error{Code: CodeConfiguration}) {
		return nil
	}
	return err
}

// valueTest returns a change that logs a warning if the service alters the values of cells.
func (q *Queue) valueTest(ctx context.Context, st *state) change {
	return change{
		requests: []*sheetsv4.Request{fence.WriteSamples(st.fence)},
		onReadBack: func(view *grid.View) {
			if view != nil && !fence.HasSamples(view) {
				slog.WarnContext(ctx, "sheets: the service does not return values as they were written; run sheetsq probe and report its result",
					"spreadsheet", q.id)
			}
		},
	}
}

// storeSettings records the format version, the protection policy, the retention and the column types, and hides the
// internal sheets. It commits only if something changes, and returns the resulting state.
func (q *Queue) storeSettings(ctx context.Context) (*state, error) {
	st, err := q.read(ctx)
	if err != nil {
		return nil, err
	}
	view, err := q.client.Tabs(ctx)
	if err != nil {
		return nil, err
	}
	ch := change{meta: map[string]string{formatKey: jsonText(format{formatVersion})}}
	if q.config.WarnOnly || len(q.config.Editors) > 0 {
		ch.meta[protectionKey] = jsonText(grid.Protection{Editors: q.config.Editors, WarningOnly: q.config.WarnOnly})
	}
	if text := st.meta.retentionToStore(q.config.Cleanup); text != "" {
		ch.meta[retentionKey] = text
	}
	for _, t := range q.config.Tables {
		types, invalid := st.meta.typesWith(t)
		if invalid != nil {
			return nil, invalid
		}
		if len(types) > 0 {
			ch.meta[typesKey+t.Name] = jsonText(types)
		}
	}
	maps.DeleteFunc(ch.meta, func(key, text string) bool { return st.meta.rows[key].text == text })
	for _, title := range append(st.meta.internalTitles(), fence.Title) {
		if tab := view.Tabs[title]; tab != nil && !tab.Hidden && !q.config.ShowInternal {
			ch.requests = append(ch.requests, grid.Hide(tab.ID))
		}
	}
	if len(ch.meta)+len(ch.requests) == 0 {
		return st, nil
	}
	return q.commit(ctx, st, ch)
}

// tidyRows completes the rows of other writers: a replay of their tasks is found by the fingerprints,
// and what is done needs no payload any more.
func (q *Queue) tidyRows(ctx context.Context) error {
	st, err := q.readWhole(ctx, 0)
	if err != nil {
		return err
	}
	unredacted := map[int]bool{}
	payloads := func(first, last int) string { return grid.ColumnRange(queueTitle, columnPayload, first, last) }
	err = q.eachPage(ctx, st, pageRows, payloads, func(tab *grid.Tab, first int) {
		for at := first; at < min(first+pageRows, st.tail+1); at++ {
			if tab.At(at, columnPayload) != redacted {
				unredacted[at] = true
			}
		}
	})
	if err != nil || !st.index.any(func(fact taskFact) bool {
		return fact.fingerprint == "" || fact.status == StatusDone && unredacted[fact.at]
	}) {
		return err
	}
	st, rows, err := q.allRows(ctx)
	if err != nil {
		return err
	}
	var tidied []queueRow
	for _, r := range rows {
		if r.tidy() {
			tidied = append(tidied, r)
		}
	}
	_, err = q.rewrite(ctx, st, tidied, func([]queueRow) {})
	return err
}

// tidy fills in a missing fingerprint and redacts what is done, and reports whether it changed the
// row. A fingerprint cannot be computed when the payload is gone: then a done row gets a marker with
// its task id, and a failed one stays without.
func (r *queueRow) tidy() bool {
	before := r.fingerprint
	switch {
	case r.fingerprint != "" || r.problem != "" || r.task.ID == "":
	case r.payload != redacted:
		r.fingerprint = fingerprint(r.transaction, r.index, r.task)
	case r.status == StatusDone:
		r.fingerprint = legacyMarker + r.task.ID
	}
	redacts := r.status == StatusDone && r.payload != redacted
	if redacts {
		r.payload, r.problem = redacted, ""
	}
	return redacts || r.fingerprint != before
}
