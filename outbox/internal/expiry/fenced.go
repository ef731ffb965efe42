package expiry

import (
	"bytes"
	"context"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/store/enginecall"
	"github.com/goferry/goferry/internal/store/rowstore"
)

// maxConflicts is how often in a row a removal may lose its fence, before the run goes on to the next key.
const maxConflicts = 100

// byFences uses only the methods that every engine has.
func (r *run) byFences(ctx context.Context) {
	for keys := range r.pages(ctx, r.listKeys) {
		visitEach(ctx, r, keys, r.expireFenced)
	}
}

func (r *run) expireFenced(ctx context.Context, key string) {
	all, err := r.engine.Rows(ctx, key)
	if !r.noteRead(ctx, key, err) {
		return
	}

	old := r.oldRows(key, all)
	if err := r.removeFenced(ctx, key, old); err != nil {
		r.fail(ctx, &r.removals, err)
		return
	}

	present := make(map[string]bool, len(all))
	for i, row := range all {
		present[row.ID] = i >= len(old)
	}
	r.dropCopies(ctx, []suspect{{key, present}})
}

func (r *run) oldRows(key string, all []durable.StoredRow) (old []rowstore.Row) {
	for _, stored := range all {
		row := rowstore.Row{Key: key, ID: stored.ID, Body: stored.Body}
		if !r.isOld(row) {
			break
		}
		old = append(old, row)
	}
	return old
}

// removeFenced removes those of rows that are unchanged, and retries after conflicts.
func (r *run) removeFenced(ctx context.Context, key string, rows []rowstore.Row) error {
	// A short check is less likely to lose its fence. But without a RowFinder, each check reads all rows of the key.
	perCheck := len(rows)
	if _, ok := durable.As[durable.RowFinder](r.engine); ok {
		perCheck = rowstore.MaxRemovedRows
	}

	conflicts := 0
	for len(rows) > 0 {
		done, err := r.checkAndRemove(ctx, key, rows[:min(perCheck, len(rows))])
		rows = rows[done:]

		conflicts++
		if done > 0 {
			conflicts = 0
		}
		if err != nil && (!failure.IsConflict(err) || conflicts == maxConflicts) {
			return err
		}
	}
	return nil
}

// checkAndRemove returns how many of rows it has dealt with. It reads the fence before it compares them, so no
// commit can replace a row between its comparison and its removal.
func (r *run) checkAndRemove(ctx context.Context, key string, rows []rowstore.Row) (done int, err error) {
	if err := backends.Ended(ctx, op, key); err != nil {
		return 0, err
	}

	record, err := r.engine.Read(ctx, key)
	if err != nil {
		return 0, enginecall.Error(ctx, op, key, err)
	}
	if record.Fence == 0 { // The key has been deleted with its rows.
		return len(rows), nil
	}

	bodies, err := r.currentBodies(ctx, key, rows)
	if err != nil {
		return 0, err
	}
	changed := func(row rowstore.Row) bool {
		body, exists := bodies[row.ID]
		return !exists || !bytes.Equal(body, row.Body)
	}

	for part := range slices.Chunk(rows, rowstore.MaxRemovedRows) {
		ids := idsOf(slices.DeleteFunc(slices.Clone(part), changed))
		if len(ids) > 0 {
			if err := r.engine.RemoveRows(ctx, key, record.Fence, ids); err != nil {
				return done, enginecall.Error(ctx, op, key, err)
			}
			r.removals = 0
		}

		r.removed += len(ids)
		done += len(part)
	}
	return done, nil
}
