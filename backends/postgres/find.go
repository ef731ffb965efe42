package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends/durable"
)

var _ durable.RowFinder = engine{}

// FindRows implements [durable.RowFinder]. The lookups of several keys share one statement.
func (e engine) FindRows(ctx context.Context, key string, ids []string) ([]durable.StoredRow, error) {
	op := &rowLookup{storeKey: storeKey{e.kind, key}, ids: ids}
	if err := e.checkWrite(key, op.size(), ids); err != nil {
		return nil, classify(ctx, err)
	}

	if err := e.rowLookups.Do(ctx, op); err != nil {
		return nil, classify(ctx, err) // Do not read op: if ctx has ended, the group may still be writing to it.
	}
	return op.found, nil
}

// rowLookup is the lookup of a key's rows by ID and, once it is done, the result.
type rowLookup struct {
	storeKey
	ids []string

	found []durable.StoredRow
}

func (op *rowLookup) size() int {
	size := len(op.key)
	for _, id := range op.ids {
		size += len(id)
	}
	return size
}

// lookUpRows runs a batch of the group rowLookups.
func (d *DB) lookUpRows(ctx context.Context, batch []*rowLookup) []error {
	return runInParts(ctx, batch, func(ctx context.Context, ops []*rowLookup, errs []error) error {
		var numbers []int64
		var ids []string
		for i, op := range ops {
			op.found = nil // A failed attempt may have left a partial result.
			for _, id := range op.ids {
				numbers = append(numbers, int64(i+1))
				ids = append(ids, id)
			}
		}

		clear(errs) // A read cannot conflict.
		kinds, keys := kindsAndKeys(ops)
		_, err := d.query(ctx, statement{d.sql.find, []any{kinds, keys, numbers, ids}, func(rows pgx.Rows) error {
			var n int64
			var row durable.StoredRow
			if err := rows.Scan(&n, &row.ID, &row.Body); err != nil {
				return err
			}
			ops[n-1].found = append(ops[n-1].found, row)
			return nil
		}})
		return err
	})
}
