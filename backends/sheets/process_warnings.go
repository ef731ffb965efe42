package sheets

import (
	"context"
	"log/slog"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// warningChores returns the chores that log what needs an operator before, or without, any call of Run failing.
func warningChores(q *Queue) []chore {
	failures := &failureWatch{queue: q}
	return []chore{
		{"check of the spreadsheet's size", time.Hour, q.warnIfFilling},
		{"check for failed transactions", time.Minute, failures.warn},
	}
}

// warnIfFilling logs a warning if half of the spreadsheet's cells are in use. It takes at most one read.
func (q *Queue) warnIfFilling(ctx context.Context) error {
	cells, err := q.size.cells(ctx, q.client)
	if err != nil {
		return errorOf(err)
	}

	limit := grid.CellLimit(cells)
	if cells >= limit/2 {
		slog.WarnContext(ctx, "sheets: the spreadsheet is filling up, and writes stop when it is full; "+
			"remove old rows, or let Config.Cleanup keep fewer tasks",
			"spreadsheet", q.id, "percent", cells/(limit/100))
	}
	return nil
}

// failureWatch warns of failed transactions. It uses what the process already knows of the queue, and makes no request.
type failureWatch struct {
	queue  *Queue
	logged map[string]bool // the transactions that had failed at the last check
}

// warn logs a warning if a transaction has failed since the last call.
func (w *failureWatch) warn(ctx context.Context) error {
	w.queue.mu.Lock()
	st := w.queue.previous
	w.queue.mu.Unlock()
	if st == nil {
		return nil
	}

	var newest taskFact
	failed := map[string]bool{}
	for _, fact := range st.index.unexpectedFailures() {
		failed[fact.transaction] = true
		if !w.logged[fact.transaction] && fact.at > newest.at {
			newest = fact
		}
	}
	w.logged = failed

	if newest.transaction != "" {
		slog.WarnContext(ctx, "sheets: transactions have failed and stay in the queue; remove the cause, then reset or discard them",
			"spreadsheet", w.queue.id, "failed", len(failed), "transaction", newest.transaction, "code", newest.code)
	}
	return nil
}

// unexpectedFailures returns the failed tasks, except those that a healthy program leaves: conflicts, what depended
// on them, and what was discarded.
func (x *index) unexpectedFailures() []taskFact {
	x.mu.RLock()
	defer x.mu.RUnlock()

	var failed []taskFact
	for _, fact := range x.tasks {
		code := Code(fact.code)
		if fact.status == StatusFailed && code != CodeConflict && code != CodeDependencyFailed && code != CodeDiscarded {
			failed = append(failed, fact)
		}
	}
	return failed
}
