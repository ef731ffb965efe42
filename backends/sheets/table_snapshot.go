package sheets

import (
	"context"
	"errors"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
)

// Snapshot is a table as one commit left it.
type Snapshot struct {
	// Rows are the rows in the order of the sheet, as [Queue.ReadCanonical] returns them.
	Rows []Row
	// Sheet is the title of the sheet that holds them, and Numbers[i] the number of Rows[i] there.
	Sheet   string
	Numbers []int
	// Settled is the sequence up to which every transaction has ended. Rows includes the successful
	// ones, and possibly later ones.
	Settled int64
}

// ReadSnapshot is [Queue.ReadCanonical] that also reports the row numbers, and which transactions
// the rows include.
func (q *Queue) ReadSnapshot(ctx context.Context, table string) (Snapshot, error) {
	st, err := q.read(ctx)
	if err != nil {
		return Snapshot{}, err
	}
	t, err := q.tableSince(ctx, st, table)
	if errors.Is(err, errLargeTable) {
		tables, err := q.ReadRows(ctx, Selection{Tables: []string{table}})
		return tables[table], err
	}
	if err != nil {
		return Snapshot{}, err
	}
	s := Snapshot{Rows: t.all(), Sheet: t.tab.Title, Settled: st.settled()}
	for _, row := range t.order {
		s.Numbers = append(s.Numbers, row.at)
	}
	return s, nil
}

// settled returns the last sequence before the first open transaction.
func (s *state) settled() int64 {
	if len(s.groups) > 0 {
		return s.groups[0].sequence() - 1
	}
	return s.counter
}

// PendingTask is a task whose transaction has not ended. It may still fail.
type PendingTask struct {
	TransactionID string
	Operation     Operation
	// Key is the key of the row as text.
	Key string
	// Row has the fields that the task writes, or those of the row that it deletes.
	Row Row
}

// ReadPending returns a table's queued tasks, in the order in which they will be applied. The
// result may be two seconds old, but includes everything that this Queue has written. Unreadable
// tasks are omitted: their transactions will fail.
func (q *Queue) ReadPending(ctx context.Context, table string) ([]PendingTask, error) {
	st, err := q.read(ctx)
	if err != nil {
		return nil, err
	}
	var tasks []PendingTask
	for _, g := range st.groups {
		for _, r := range g.rows {
			p, err := decodePayload(r.task.Operation, r.payload)
			if r.task.Sheet != table || g.problem != "" || err != nil {
				continue
			}
			key, _ := ecma.String(p.fields[r.task.KeyHeader])
			tasks = append(tasks, PendingTask{TransactionID: g.id, Operation: r.task.Operation, Key: key, Row: p.fields})
		}
	}
	return tasks, nil
}
