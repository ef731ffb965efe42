package audit

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/pipeline/callctx"
)

var (
	errGone        = failure.New("audit: the log does not have the entry any more")
	errNotRepaired = failure.New("audit: the view accepted the write but is still wrong: delete the conflicting row or object and rebuild again")
)

// lockedCheckTimeout bounds the reads that a repair makes while it blocks commits.
const lockedCheckTimeout = 5 * time.Second

// write has the view write the rows of these entries that are still missing. Skipped entries are left
// to the sweepers.
func (l entries[R, K, S, ID, T]) write(ctx context.Context, key K, ids []ID) (map[ID]error, error) {
	// Read before the rows: a transactional view writes nothing if its checkpoint has changed since.
	log, err := l.store.ReadFor(ctx, key, ids)
	if err != nil {
		return nil, err
	}
	failed := map[ID]error{}
	var held []ID
	for _, id := range ids {
		if at, ok := log.Find(id); ok && !at.Trimmed {
			held = append(held, id)
		} else {
			failed[id] = errGone
		}
	}
	missing, err := l.missing(ctx, key, log, held)
	if err != nil || len(missing) == 0 {
		return failed, err
	}
	rejected, err := l.restore(ctx, key, log, missing)
	if len(missing) > 1 && failure.IsPermanent(err) {
		return l.writeEach(ctx, key, missing, failed)
	}
	if err != nil {
		return nil, err
	}
	maps.Copy(failed, rejected)
	return failed, l.confirm(ctx, key, log, missing, failed)
}

// missing returns those of ids that have no row and are not skipped. It fails if the log or the view
// was reset since read. It reads the entries again so that find cannot modify the ones to be written.
func (l entries[R, K, S, ID, T]) missing(ctx context.Context, key K, read backends.Log[S, ID, T], ids []ID) ([]ID, error) {
	log, err := l.store.ReadFor(ctx, key, ids)
	if err != nil {
		return nil, err
	}
	before, _ := read.Mark(l.view.Name)
	mark, _ := log.Mark(l.view.Name)
	skipped, err := l.left(ctx, key, mark)
	if err != nil {
		return nil, err
	}
	var expected []backends.At[ID, T]
	for _, id := range ids {
		at, ok := log.Find(id)
		if !ok || at.Trimmed || mark.Shown < before.Shown {
			return nil, changed(key)
		}
		if !skipped[at.Pos] {
			expected = append(expected, at)
		}
	}
	return l.withoutRow(ctx, key, expected)
}

func (l entries[R, K, S, ID, T]) withoutRow(ctx context.Context, key K, expected []backends.At[ID, T]) (ids []ID, err error) {
	if len(expected) == 0 {
		return nil, nil
	}
	rows, err := l.find(l.store, ctx, key, slices.Clone(expected))
	if err != nil {
		return nil, err
	}
	for _, at := range expected {
		if _, ok := rows[at.ID]; !ok {
			ids = append(ids, at.ID)
		}
	}
	return ids, nil
}

// restore writes rows under the fence of the checkpoint and, after a conflict, under its lock.
// Retrying the fenced write instead would starve next to a continuous writer.
func (l entries[R, K, S, ID, T]) restore(ctx context.Context, key K, log backends.Log[S, ID, T], ids []ID) (map[ID]error, error) {
	rejected, err := l.view.Restore(l.store, ctx, key, log, ids)
	if !failure.IsConflict(err) {
		return rejected, err
	}
	locked := callctx.WithRepair(ctx, l.view.Name, func(ctx context.Context) (err error) {
		defer failure.Recover(&err) // This may run in a goroutine of the store.
		ctx, cancel := context.WithTimeout(ctx, lockedCheckTimeout)
		defer cancel()
		still, err := l.missing(ctx, key, log, ids)
		if err == nil && len(still) < len(ids) {
			return errChanged
		}
		return err
	})
	return l.view.Restore(l.store, locked, key, log, ids)
}

// confirm adds to failed the entries below the checkpoint that still have no row after their write.
func (l entries[R, K, S, ID, T]) confirm(ctx context.Context, key K, log backends.Log[S, ID, T], ids []ID, failed map[ID]error) error {
	mark, _ := log.Mark(l.view.Name)
	var written []backends.At[ID, T]
	for _, id := range ids {
		if at, _ := log.Find(id); failed[id] == nil && at.Pos < mark.Shown {
			written = append(written, at)
		}
	}
	absent, err := l.withoutRow(ctx, key, written)
	for _, id := range absent {
		failed[id] = errNotRepaired
	}
	return err
}

// writeEach writes rows that were refused together one by one, so that only the one at fault fails.
func (l entries[R, K, S, ID, T]) writeEach(ctx context.Context, key K, ids []ID, left map[ID]error) (map[ID]error, error) {
	for _, id := range ids {
		of, err := l.write(ctx, key, []ID{id})
		if err != nil && !failure.IsPermanent(err) {
			return nil, err
		}
		if err = errors.Join(err, of[id]); err != nil {
			left[id] = err
		}
	}
	return left, nil
}
