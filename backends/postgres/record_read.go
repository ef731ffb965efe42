package postgres

import (
	"cmp"
	"context"
	"slices"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/stable/hint"
)

var (
	_ durable.RowFinder                                       = engine{}
	_ hint.IDChecker                                          = engine{}
	_ hint.RowReader[durable.StoredRecord, durable.StoredRow] = engine{}
)

// CheckIDs implements [hint.IDChecker].
func (e engine) CheckIDs(key string, ids []string) error {
	return classify(context.Background(), e.checkWrite(key, 0, ids))
}

// FindRows implements [durable.RowFinder].
func (e engine) FindRows(ctx context.Context, key string, ids []string) ([]durable.StoredRow, error) {
	if err := e.checkBundled(); err != nil {
		return nil, err
	}

	_, rows, err := e.readRows(ctx, e.bundled, &recordRead{storeKey: storeKey{e.kind, key}, ids: ids, rowsOnly: true})
	return rows, err
}

// ReadWithRows implements [hint.RowReader].
func (e engine) ReadWithRows(ctx context.Context, key string, ids []string) (durable.StoredRecord, []durable.StoredRow, error) {
	if err := e.checkBundled(); err != nil {
		return durable.StoredRecord{}, nil, err
	}

	record, rows, err := e.readRows(ctx, e.bundled, &recordRead{storeKey: storeKey{e.kind, key}, ids: ids})
	if err := cmp.Or(err, checkNotTagged(record)); err != nil {
		return durable.StoredRecord{}, nil, err
	}
	return record, rows, nil
}

// readRows runs a read that has IDs. It rejects those that no row can have.
func (e engine) readRows(ctx context.Context, table *rowTable, op *recordRead) (durable.StoredRecord, []durable.StoredRow, error) {
	if err := e.checkWrite(op.key, op.size(), op.ids); err != nil {
		return durable.StoredRecord{}, nil, classify(ctx, err)
	}

	if err := e.readRecord(ctx, table, op); err != nil {
		return durable.StoredRecord{}, nil, err
	}
	return op.record, op.rows, nil
}

// recordsStatement returns the SQL and the arguments that read what ops ask for.
func (t *rowTable) recordsStatement(ops []*recordRead) (sql string, args []any) {
	kinds, keys := kindsAndKeys(ops)
	if !slices.ContainsFunc(ops, func(op *recordRead) bool { return len(op.ids) > 0 }) {
		return t.db.sql.read, []any{kinds, keys}
	}

	rowsOnly := make([]bool, len(ops))
	var numbers []int64
	var ids []string
	for i, op := range ops {
		rowsOnly[i] = op.rowsOnly
		for _, id := range op.ids {
			numbers = append(numbers, int64(i+1))
			ids = append(ids, id)
		}
	}
	return t.sql.readWithRows, []any{kinds, keys, rowsOnly, numbers, ids}
}
