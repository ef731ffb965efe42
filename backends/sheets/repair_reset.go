package sheets

import (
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

// failedGroup returns a transaction that has failed, with its payloads.
func (q *Queue) failedGroup(ctx context.Context, id string) (*state, *group, error) {
	st, groups, err := q.readGroups(ctx, []string{id})
	if err != nil {
		return nil, nil, err
	}
	if g := groups[0]; g != nil && g.all(StatusFailed) {
		return st, g, nil
	}
	return nil, nil, &Error{Code: CodeInvalidTask, Transaction: id, Detail: "the queue holds no failed transaction with this id"}
}

// maxGroups is how many transactions [Queue.readGroups] reads at once.
const maxGroups = 1000

// readGroups returns the first of the transactions ids with their payloads, as many as one read can
// name, and at least one. Those that the queue lacks are nil. Of other transactions it reads no more than
// the ids and some neighbouring rows.
func (q *Queue) readGroups(ctx context.Context, ids []string) (*state, []*group, error) {
	st, err := q.read(ctx)
	if err != nil {
		return nil, nil, err
	}
	ids = ids[:min(len(ids), maxGroups)]
	rowsByID, err := q.rowsOf(ctx, st, ids)
	if err != nil {
		return nil, nil, err
	}

	var spans [][2]int
	var numbers []int
	for i, id := range ids {
		numbers = append(numbers, rowsByID[id]...)
		slices.Sort(numbers)
		wider := runs(numbers)
		if len(wider) > maxRanges && i > 0 {
			ids = ids[:i]
			break
		}
		spans = wider
	}

	groups := make([]*group, len(ids))
	if len(spans) == 0 {
		return st, groups, nil
	}
	var ranges []string
	for _, span := range spans {
		ranges = append(ranges, grid.Rows(queueTitle, span[0], span[1], len(queueHeader)))
	}
	view, err := q.readAt(ctx, st, ranges)
	if err != nil {
		return nil, nil, err
	}

	rows, _ := decodeRows(view.Tabs[queueTitle], spans[0][0])
	found, _ := groupRows(rows)
	for i, id := range ids {
		if at := slices.IndexFunc(found, func(g *group) bool { return g.id == id }); at >= 0 {
			groups[i] = found[at]
			st.index.learn(st.fence.Number, st.tail+1, found[at].rows) // So that the commit counts them right.
		}
	}
	return st, groups, nil
}

// rowsOf returns the numbers of the rows of transactions, by id. It reads the column of ids if this
// process does not know them all yet.
func (q *Queue) rowsOf(ctx context.Context, st *state, ids []string) (map[string][]int, error) {
	rows := map[string][]int{}
	if st.index.missing() <= 2 {
		for _, id := range ids {
			for _, fact := range st.index.transaction(id) {
				rows[id] = append(rows[id], fact.at)
			}
		}
		for _, r := range st.rows { // The index has only one row of a task that was copied.
			rows[r.transaction] = append(rows[r.transaction], r.at)
		}
		return rows, nil
	}

	column := func(first, last int) string { return grid.ColumnRange(queueTitle, columnTransactionID, first, last) }
	err := q.eachPage(ctx, st, maxPageRows, column, func(tab *grid.Tab, first int) {
		for at, last := first, tab.Last(); at <= last; at++ {
			if id, _ := ecma.String(tab.At(at, columnTransactionID)); id != "" {
				rows[id] = append(rows[id], at)
			}
		}
	})
	return rows, err
}
