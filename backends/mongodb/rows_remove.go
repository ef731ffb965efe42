package mongodb

import (
	"bytes"
	"context"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/store/rowstore"
)

// RemoveUnchanged implements [rowstore.Remover]. Like every write of rows, it uses one transaction per key, which stays on
// one shard. It writes neither the record nor the counter, so it does not conflict with commits.
func (e engine) RemoveUnchanged(ctx context.Context, rows []rowstore.Row) (removed int, err error) {
	var keys []string
	byKey := map[string][]rowstore.Row{}
	for _, row := range rows {
		if byKey[row.Key] == nil {
			keys = append(keys, row.Key)
		}
		byKey[row.Key] = append(byKey[row.Key], row)
	}

	for _, key := range keys {
		n, err := e.removeUnchangedOf(ctx, e.partition(key), byKey[key])
		if err != nil {
			return removed, err
		}
		removed += n
	}
	return removed, nil
}

// removeUnchangedOf removes rows of p. If one of them changes after its comparison, the transaction conflicts and
// compares them all again.
func (d *DB) removeUnchangedOf(ctx context.Context, p partition, rows []rowstore.Row) (int, error) {
	var unchanged []ref
	err := d.transact(ctx, p, "", func(ctx context.Context, w *writeSet) (err error) {
		unchanged, err = d.unchangedRows(ctx, p, rows)
		if err != nil || len(unchanged) == 0 {
			return err
		}

		if err := w.lockRemovals(ctx, p); err != nil {
			return err
		}
		for page := range slices.Chunk(unchanged, pageLen) {
			w.removeAll(among(page))
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return len(unchanged), nil
}

// unchangedRows returns those of rows that p has with the same Seq and Body. It does not let the server compare them,
// because the server logs the filters of slow requests.
func (d *DB) unchangedRows(ctx context.Context, p partition, rows []rowstore.Row) (unchanged []ref, err error) {
	refs := make([]ref, len(rows))
	expected := make(map[ref]rowstore.Row, len(rows))
	for i, row := range rows {
		refs[i] = p.rows().child(row.ID)
		expected[refs[i]] = row
	}

	compare := func(stored bodyDoc) bool {
		row := expected[stored.Doc.Ref]
		if stored.Seq == row.Seq && bytes.Equal(stored.Body, row.Body) {
			unchanged = append(unchanged, stored.Doc.Ref)
		}
		return true
	}

	for page := range slices.Chunk(refs, pageLen) {
		if err := scan(ctx, d, among(page), compare); err != nil {
			return nil, err
		}
	}
	return unchanged, nil
}

// removeFenced is [engine.withRecord] for a change that removes rows.
//
// A long transaction would lose every attempt to the short ones of an expiry, which keep removing rows that it has not
// reached yet. So a retry locks those out first. The first attempt saves that request.
func (e engine) removeFenced(ctx context.Context, key string, fence backends.Fence, change func(context.Context, *writeSet, recordDoc) error) error {
	attempts := 0
	return e.withRecord(ctx, key, fence, func(ctx context.Context, w *writeSet, r recordDoc) error {
		attempts++
		if attempts > 1 {
			if err := w.lockRemovals(ctx, e.partition(key)); err != nil {
				return err
			}
		}
		return change(ctx, w, r)
	})
}

// lockRemovals makes the transaction conflict with every other that calls it for p. It inserts a document and removes it
// again, because commits write all documents that a key is sure to have. Only progress depends on this lock.
func (w *writeSet) lockRemovals(ctx context.Context, p partition) error {
	w.insert(p.removalLock().doc())
	if err := w.flush(ctx); err != nil {
		return err
	}

	w.removeAll(among([]ref{p.removalLock()})) // Unlike remove, this shares a request with another removeAll.
	return nil
}
