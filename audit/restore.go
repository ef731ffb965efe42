package audit

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/base/callctx"
)

// These are the permanent errors of entries that cannot be repaired.
var (
	// errGone says that the entry was trimmed or deleted after it was compared.
	errGone = failure.New("audit: the log does not have the entry any more")
	// errNotRepaired says that a check after the write has found the same damage.
	errNotRepaired = failure.New("audit: the view accepted the write but is still wrong: delete the conflicting row or object and rebuild again")
)

// lockedCheckTimeout bounds the reads that a repair makes while it blocks commits.
const lockedCheckTimeout = 5 * time.Second

// write implements View.Write. It checks which of the entries still have no row, has the view write these rows, and
// confirms that the rows exist. Entries that the view has skipped after a permanent error are left to the sweepers. It
// returns an error for each entry that it could not repair.
func (a entryAuditor[R, K, S, ID, T]) write(ctx context.Context, key K, ids []ID) (map[ID]error, error) {
	// The log, with its checkpoint, is read before the rows are looked up. If another writer adds a row to a
	// transactional view after the lookup, it also changes the checkpoint. The restore below compares the checkpoint
	// with the one read here, and so cannot write that row a second time.
	log, err := a.store.ReadFor(ctx, key, ids)
	if err != nil {
		return nil, err
	}

	failed := map[ID]error{}
	var retained []ID
	for _, id := range ids {
		if at, ok := log.Find(id); ok && !at.Trimmed {
			retained = append(retained, id)
		} else {
			failed[id] = errGone
		}
	}

	missing, err := a.stillMissing(ctx, key, log, retained)
	if err != nil || len(missing) == 0 {
		return failed, err
	}

	rejected, err := a.restore(ctx, key, log, missing)
	if len(missing) > 1 && failure.IsPermanent(err) {
		return a.writeOneByOne(ctx, key, missing, failed)
	}
	if err != nil {
		return nil, err
	}
	maps.Copy(failed, rejected)

	err = a.confirmWritten(ctx, key, log, missing, failed)
	return failed, err
}

// stillMissing returns the ids whose entries have no row and were not skipped by the view. The parameter earlier is the
// log as the caller has read it. stillMissing fails with a conflict if, since that read, one of the entries has left
// the log or the view's checkpoint has gone back.
//
// It reads the entries again for the user's find function, which might modify them. The caller's own copies are about
// to be written to the view, and must stay intact.
func (a entryAuditor[R, K, S, ID, T]) stillMissing(
	ctx context.Context, key K, earlier backends.Log[S, ID, T], ids []ID,
) ([]ID, error) {
	log, err := a.store.ReadFor(ctx, key, ids)
	if err != nil {
		return nil, err
	}
	earlierCheckpoint, _ := earlier.Mark(a.view.Name)
	checkpoint, _ := log.Mark(a.view.Name)
	skipped, err := a.skippedOffsets(ctx, key, checkpoint)
	if err != nil {
		return nil, err
	}

	viewWasReset := checkpoint.Shown < earlierCheckpoint.Shown
	var expected []backends.At[ID, T]
	for _, id := range ids {
		at, inLog := log.Find(id)
		if !inLog || at.Trimmed || viewWasReset {
			return nil, changedError(key)
		}
		if !skipped[at.Pos] {
			expected = append(expected, at)
		}
	}
	return a.idsWithoutRow(ctx, key, expected)
}

// idsWithoutRow looks up the rows of entries, and returns the IDs of the entries that have none.
func (a entryAuditor[R, K, S, ID, T]) idsWithoutRow(ctx context.Context, key K, entries []backends.At[ID, T]) ([]ID, error) {
	if len(entries) == 0 {
		return nil, nil
	}

	rows, err := a.find(a.store, ctx, key, slices.Clone(entries))
	if err != nil {
		return nil, err
	}

	var ids []ID
	for _, at := range entries {
		if _, hasRow := rows[at.ID]; !hasRow {
			ids = append(ids, at.ID)
		}
	}
	return ids, nil
}

// restore has the view write the rows of ids, and returns the entries that the view has not written.
//
// A transactional view writes under the fence of its checkpoint. After a conflict, restore asks the store to lock the
// checkpoint instead, because retries of the fenced write would starve next to a continuous writer.
func (a entryAuditor[R, K, S, ID, T]) restore(
	ctx context.Context, key K, log backends.Log[S, ID, T], ids []ID,
) (map[ID]error, error) {
	rejected, err := a.view.Restore(a.store, ctx, key, log, ids)
	if !failure.IsConflict(err) {
		return rejected, err
	}

	repairCtx := callctx.WithRepair(ctx, a.view.Name, func(ctx context.Context) error {
		return a.checkAllMissing(ctx, key, log, ids)
	})
	return a.view.Restore(a.store, repairCtx, key, log, ids)
}

// checkAllMissing fails unless the rows of all ids are still missing. The store calls it while it has locked the
// view's checkpoint, just before it writes these rows.
func (a entryAuditor[R, K, S, ID, T]) checkAllMissing(
	ctx context.Context, key K, log backends.Log[S, ID, T], ids []ID,
) (err error) {
	defer failure.Recover(&err) // find may panic, and this may be a goroutine of the store.
	ctx, cancel := context.WithTimeout(ctx, lockedCheckTimeout)
	defer cancel()

	missing, err := a.stillMissing(ctx, key, log, ids)
	if err != nil {
		return err
	}
	if len(missing) < len(ids) {
		return errChanged
	}
	return nil
}

// confirmWritten looks up the rows of ids after they were written, and adds an error to the map failed for each row
// that is still absent. It checks only entries that are below the view's checkpoint in the given log, and that have no
// error yet.
func (a entryAuditor[R, K, S, ID, T]) confirmWritten(
	ctx context.Context, key K, log backends.Log[S, ID, T], ids []ID, failed map[ID]error,
) error {
	checkpoint, _ := log.Mark(a.view.Name)
	var written []backends.At[ID, T]
	for _, id := range ids {
		if at, _ := log.Find(id); failed[id] == nil && at.Pos < checkpoint.Shown {
			written = append(written, at)
		}
	}

	absent, err := a.idsWithoutRow(ctx, key, written)
	if err != nil {
		return err
	}

	for _, id := range absent {
		failed[id] = errNotRepaired
	}
	return nil
}

// writeOneByOne writes each of ids alone, after the view has permanently rejected them together, so that only the rows
// at fault fail. It adds the errors of those rows to the map failed, and returns that map. It stops at an error that is
// not permanent.
func (a entryAuditor[R, K, S, ID, T]) writeOneByOne(
	ctx context.Context, key K, ids []ID, failed map[ID]error,
) (map[ID]error, error) {
	for _, id := range ids {
		unrepaired, err := a.write(ctx, key, []ID{id})
		if err != nil && !failure.IsPermanent(err) {
			return nil, err
		}
		if cause := errors.Join(err, unrepaired[id]); cause != nil {
			failed[id] = cause
		}
	}
	return failed, nil
}
