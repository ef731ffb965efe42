package sheets

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/grid"
)

// Reset makes a failed transaction pending again, with all its attempts. It keeps its sequence, so
// the next pass runs it before everything that was enqueued later. Reset itself does not run it.
// The error has [CodeInvalidTask] if the transaction has not failed, is missing rows, was edited,
// or was redacted.
func (q *Queue) Reset(ctx context.Context, transactionID string) error {
	return q.turn(ctx, func(ctx context.Context) error {
		st, g, err := q.failedGroup(ctx, transactionID)
		if err != nil {
			return err
		}
		rows := g.set(time.Now(), StatusPending, "", "")
		for i := range rows {
			r := &rows[i]
			r.attempts = 0
			if problem := r.findProblem(); problem != "" || !g.complete() {
				return &Error{Code: CodeInvalidTask, Transaction: transactionID, Task: r.task.ID, Row: r.at,
					Detail: "cannot be reset: " + problem + g.missing()}
			}
		}
		_, err = q.commit(ctx, st, change{rows: rows, layout: true})
		return err
	})
}

// missing returns which rows a group lacks, or "" if it is complete.
func (g *group) missing() string {
	if g.complete() {
		return ""
	}
	return g.haveWant()
}

// Discard abandons a failed transaction permanently. Its payloads are redacted at once, it can no
// longer be reset, and its code becomes [CodeDiscarded], which [QueueStatus] does not count as a
// failure. The error has [CodeInvalidTask] if the transaction has not failed.
func (q *Queue) Discard(ctx context.Context, transactionID string) error {
	return q.turn(ctx, func(ctx context.Context) error {
		st, g, err := q.failedGroup(ctx, transactionID)
		if err != nil {
			return err
		}
		rows := slices.Clone(g.rows)
		for i := range rows {
			r := &rows[i]
			if r.code != string(CodeDiscarded) {
				r.code, r.message = string(CodeDiscarded), "failed before: "+r.code
			}
			r.payload, r.updated, r.problem = redacted, time.Now(), ""
		}
		_, err = q.commit(ctx, st, change{rows: rows, layout: true, meta: st.cursorsAfter(nil)}) // So that every process learns of it.
		return err
	})
}

// failedGroup returns a transaction that has failed, with its payloads. Of other transactions it reads
// no more than the ids, and only if this process does not know them yet.
func (q *Queue) failedGroup(ctx context.Context, id string) (*state, *group, error) {
	st, err := q.read(ctx)
	if err != nil {
		return nil, nil, err
	}
	from, to, err := q.rowsOf(ctx, st, id)
	if err != nil {
		return nil, nil, err
	}
	if from > 0 {
		view, err := q.readAt(ctx, st, []string{grid.Rows(queueTitle, from, to, len(queueHeader))})
		if err != nil {
			return nil, nil, err
		}
		rows, _ := decodeRows(view.Tabs[queueTitle], from)
		groups, _ := groupRows(rows)
		for _, g := range groups {
			if g.id == id && g.all(StatusFailed) {
				st.index.learn(st.fence.Number, st.tail+1, g.rows) // So that the commit counts them right.
				return st, g, nil
			}
		}
	}
	return nil, nil, &Error{Code: CodeInvalidTask, Transaction: id, Detail: "the queue holds no failed transaction with this id"}
}

// rowsOf returns the first and the last row of a transaction, 0 if the queue does not hold it.
func (q *Queue) rowsOf(ctx context.Context, st *state, id string) (from, to int, err error) {
	if st.index.missing() <= 2 {
		for _, fact := range st.index.transaction(id) {
			from, to = min(cmp.Or(from, fact.at), fact.at), max(to, fact.at)
		}
		return from, to, nil
	}
	view, err := q.readAt(ctx, st, []string{grid.ColumnRange(queueTitle, columnTransactionID, 1, 0)})
	if err != nil {
		return 0, 0, err
	}
	tab := view.Tabs[queueTitle]
	for at := 2; at <= tab.Last(); at++ {
		if text, _ := ecma.String(tab.At(at, columnTransactionID)); text == id {
			from, to = cmp.Or(from, at), at
		}
	}
	return from, to, nil
}
