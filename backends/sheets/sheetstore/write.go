package sheetstore

import (
	"context"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sheets"
)

// fenced writes the changes of plan if the record of key has the fence. One of them must be to the
// record, whose version is what keeps other processes out.
func (e engine) fenced(ctx context.Context, key string, fence backends.Fence, needs sheets.Selection, plan func(snapshot, record) ([]change, error)) error {
	return e.db.write(ctx, e.records, needs, func(seen snapshot) ([]change, error) {
		r, err := decodeRecord(seen.row(e.records, encode(key)))
		if err != nil {
			return nil, err
		}
		if r.Fence != fence {
			return nil, errConflict
		}
		return plan(seen, r)
	})
}

// advance returns the change that gives r its next fence, a state, and further fields.
func (e engine) advance(key string, r record, state string, fields sheets.Row) change {
	fields[columnFormat], fields[columnFence], fields[columnState] = format, float64(r.next), state
	switch {
	case state != statePending:
		fields[columnSince] = nil
	case !r.Behind || r.Parked:
		fields[columnSince] = time.Now().UTC().Format(time.RFC3339Nano)
	}
	return change{e.records, encode(key), fields}
}

// touch returns a change that checks the version of a record and keeps its fence.
func (e engine) touch(key string) change { return change{e.records, encode(key), sheets.Row{}} }

func (e engine) Commit(ctx context.Context, key string, fence backends.Fence, next durable.StoredRecord) (durable.StoredRecord, error) {
	stored, body := durable.StoredRecord{Body: next.Body}, encode(next.Body)
	err := e.fenced(ctx, key, fence, e.selectRecord(key), func(_ snapshot, r record) ([]change, error) {
		stored.Fence, stored.Behind = r.next, r.Behind || next.Behind
		state := stateProjected
		if stored.Behind {
			state = statePending
		}
		return []change{e.advance(key, r, state, sheets.Row{columnBody: body})}, nil
	})
	if err != nil {
		return durable.StoredRecord{}, err
	}
	return stored, nil
}

func (e engine) Refuse(ctx context.Context, key string, fence backends.Fence, refusal string, parked bool) error {
	return e.fenced(ctx, key, fence, e.selectRecord(key), func(_ snapshot, r record) ([]change, error) {
		if !r.Behind {
			return nil, errConflict
		}
		state, fields := statePending, sheets.Row{columnRefusal: nil}
		if refusal != "" {
			fields[columnRefusal] = encode(refusal)
		}
		if parked {
			state = stateParked
		}
		return []change{e.advance(key, r, state, fields)}, nil
	})
}

func (e engine) Settle(ctx context.Context, key string, fence backends.Fence, view []byte, rows []durable.StoredRow) error {
	fields := sheets.Row{columnRefusal: nil}
	if view != nil {
		fields[columnView] = encode(view)
	}
	return e.changeRows(ctx, key, fence, e.inserts(key, rows), func(r record) change { return e.advance(key, r, stateProjected, fields) })
}

func (e engine) RemoveRows(ctx context.Context, key string, fence backends.Fence, ids []string) error {
	return e.changeRows(ctx, key, fence, e.deletions(key, ids), func(record) change { return e.touch(key) })
}

// changeRows inserts or deletes rows in as many transactions as they need. Each checks the fence, and
// the last one includes the change that last returns.
func (e engine) changeRows(ctx context.Context, key string, fence backends.Fence, changes []change, last func(record) change) error {
	for {
		window, later := e.db.nextWindow(changes)
		var rest []change
		err := e.fenced(ctx, key, fence, e.selectRecord(key, window...), func(seen snapshot, r record) (chunk []change, _ error) {
			if chunk, rest = seen.effective(window); len(rest)+len(later) > 0 {
				return append(chunk, e.touch(key)), nil
			}
			return append(chunk, last(r)), nil
		})
		if err != nil || len(rest)+len(later) == 0 {
			return err
		}
		changes = changes[len(window)-len(rest):]
	}
}

func (e engine) Put(ctx context.Context, key string, rows []durable.StoredRow) error {
	return e.db.changeAll(ctx, e.records, e.inserts(key, rows))
}

// changeAll inserts the rows that are absent and deletes those that are present, in order, in as many
// transactions as they need.
func (db *DB) changeAll(ctx context.Context, table string, changes []change) error {
	for len(changes) > 0 {
		window, _ := db.nextWindow(changes)
		var rest []change
		err := db.write(ctx, table, selectRows(window...), func(seen snapshot) (chunk []change, _ error) {
			chunk, rest = seen.effective(window)
			return chunk, nil
		})
		if err != nil {
			return err
		}
		changes = changes[len(window)-len(rest):]
	}
	return nil
}

func (e engine) Delete(ctx context.Context, key string, fence backends.Fence) error {
	needs, err := e.selectRecordAndRows(ctx, key)
	if err != nil {
		return err
	}
	return e.fenced(ctx, key, fence, needs, func(seen snapshot, r record) ([]change, error) {
		changes := []change{e.advance(key, r, stateDeleted, sheets.Row{columnBody: nil, columnView: nil, columnRefusal: nil})}
		for at, row := range seen[e.rows].rows {
			if text(row, columnRecord) == encode(key) {
				changes = append(changes, change{table: e.rows, key: at})
			}
		}
		return changes, nil
	})
}

func (e engine) inserts(key string, rows []durable.StoredRow) []change {
	changes := make([]change, len(rows))
	for i, row := range rows {
		insert := change{e.rows, rowKey(key, row.ID), sheets.Row{
			columnRecord: encode(key), columnID: encode(row.ID), columnBody: encode(row.Body), columnFormat: format,
		}}
		changes[i] = insert.withCellsThatFit(nil, e.fields.cells(row.Body))
	}
	return changes
}

func (e engine) deletions(key string, ids []string) []change {
	changes := make([]change, len(ids))
	for i, id := range ids {
		changes[i] = change{table: e.rows, key: rowKey(key, id)}
	}
	return changes
}
