package retention

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/internal/pipeline/fair"
)

// pass visits the keys that are due, from the cursor of p on. Those that hang soon stop counting
// against the others. The stored cursor passes a page only when all of its visits have ended.
func (w *Worker) pass(ctx context.Context, c clock, p progress) error {
	p.Horizon = w.advanceHorizon(ctx, p.Horizon, c.now(), c.safe(p))
	w.update(func(stored *progress) { stored.Horizon = p.Horizon })
	slots := fair.NewPool(4, 64, time.Second)
	wait := func() {} // for the pages so far
	defer func() { wait() }()
	for cursor := p.Cursor; ; {
		keys, next, err := w.listDue(ctx, c, p, cursor)
		if err != nil {
			return err
		}
		var visits, page sync.WaitGroup
		errs := make([]error, len(keys))
		for i, key := range keys {
			slot, err := slots.Acquire(ctx)
			if err != nil {
				break
			}
			visits.Go(func() {
				errs[i] = w.newVisit(key, p).run(ctx)
				slots.Release(slot, errs[i] == nil)
			})
		}
		waitForEarlier := wait
		page.Go(func() {
			visits.Wait()
			if waitForEarlier(); ctx.Err() == nil {
				for i, key := range keys {
					w.note(key, errs[i])
				}
				w.update(func(stored *progress) { stored.Cursor = next })
			}
		})
		if wait, cursor = page.Wait, next; next == "" || ctx.Err() != nil {
			return nil
		}
	}
}

// listDue returns the keys of one page that need a visit. Without summaries that is all of them.
func (w *Worker) listDue(ctx context.Context, c clock, p progress, cursor string) (keys []string, next string, err error) {
	logs, err := call(ctx, w, func(ctx context.Context) (logs []durable.LogSummary, err error) {
		if lister, ok := durable.As[durable.SummaryLister](w.Data.Engine); ok {
			logs, next, err = lister.ListSummaries(ctx, cursor)
		} else {
			keys, next, err = w.Data.Engine.ListLogs(ctx, cursor)
		}
		return logs, err
	})
	future := c.now().Add(max(w.Entries, tolerance)).UnixMicro()
	for _, log := range logs {
		if p.due(log) {
			keys = append(keys, log.Key)
		} else if at, _ := envelope.TimeOf(log.FirstBody); at > future && log.First < log.Len-1 {
			w.note(log.Key, fmt.Errorf("its entry at offset %d is dated in the future, and holds up the later ones", log.First))
		}
	}
	return keys, next, err
}

func (w *Worker) update(change func(*progress)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change(&w.progress)
}

func (w *Worker) note(key string, err error) {
	if err != nil {
		w.update(func(p *progress) {
			p.Failing = failures{p.Failing.Keys + 1, cmp.Or(p.Failing.First, fmt.Sprintf("%s: %.500v", failure.Quote(key), err))}
		})
	}
}
