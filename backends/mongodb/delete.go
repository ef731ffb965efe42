package mongodb

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/store/bundled"
)

// DeleteLog deletes a short log in one transaction, which it shares with other keys.
//
// Of a longer log, that transaction replaces the head with a tombstone and removes the checkpoints. The other documents
// are then purged page by page, and the tombstone last. If that is interrupted, the next DeleteLog of any key of the
// same kind finishes it.
func (e engine) DeleteLog(ctx context.Context, key string, fence backends.Fence) error {
	remove := func(_ context.Context, w *writeSet, l *logState) error {
		if l.head.Fence != fence {
			return errConflict
		}

		if l.head.Len <= bundled.ShortLog {
			w.removeAll(descendants(l.p.log()))
			return nil
		}

		w.removeAll(descendants(l.p.head()))
		w.put(l.p.head(), headDoc{Doc: doc{l.p.head(), []tag{e.deletedTag()}}, Deleted: true})
		return nil
	}

	err := e.update(ctx, logUpdate{p: e.partition(key), apply: remove, shared: true, cleanup: true, stateless: true})
	if err != nil && !errors.Is(err, backends.ErrConflict) {
		return err
	}

	// The purge also runs after a conflict, because this DeleteLog may be the retry of one that was interrupted.
	purgeErr := e.purgeAll(ctx)
	if failed, ok := errors.AsType[*backends.Error](purgeErr); ok {
		return cmp.Or(err, unknown(failed.Err))
	}
	return err
}

// purgeOp asks for one page of each deleted log of a kind to be removed.
type purgeOp struct {
	tombstones tag
	more       bool // One of those logs has further pages.
}

// purgeAll removes what remains of the kind's deleted logs. Concurrent calls share their requests, because they would
// otherwise all list the same tombstones, and abort each other's transactions.
func (e engine) purgeAll(ctx context.Context) error {
	for {
		op := &purgeOp{tombstones: e.deletedTag()}
		if err := e.purges.Do(ctx, op); err != nil {
			return classify(ctx, err)
		}
		if !op.more {
			return nil
		}
	}
}

// purgePages runs a batch of the group DB.purges. It does the work once for each kind.
func (d *DB) purgePages(ctx context.Context, batch []*purgeOp) []error {
	errs := make([]error, len(batch))
	for i, op := range batch {
		first := slices.IndexFunc(batch, func(other *purgeOp) bool { return other.tombstones == op.tombstones })
		if first == i {
			op.more, errs[i] = d.purgePageOfEach(ctx, op.tombstones)
		} else {
			op.more, errs[i] = batch[first].more, errs[first]
		}
	}
	return errs
}

// purgePageOfEach removes one page of each deleted log whose tombstone has this tag.
func (d *DB) purgePageOfEach(ctx context.Context, tombstones tag) (more bool, err error) {
	found, err := findLatest[ref](ctx, d, allShards, tagged(tombstones))
	if err != nil {
		return false, err
	}

	for _, tombstone := range found {
		remains, err := d.purgePage(ctx, tombstone.Partition)
		if err != nil {
			return false, err
		}
		more = more || remains
	}
	return more, nil
}

// purge removes what remains of one deleted log, a page per transaction.
func (d *DB) purge(ctx context.Context, p partition) error {
	for {
		more, err := d.purgePage(ctx, p)
		if err != nil || !more {
			return err
		}
	}
}

// purgePage removes a page of the documents of a deleted log, and with the last page its tombstone.
func (d *DB) purgePage(ctx context.Context, p partition) (more bool, err error) {
	err = d.update(ctx, logUpdate{p: p, apply: func(ctx context.Context, w *writeSet, l *logState) error {
		more = false
		if !l.head.Deleted {
			return nil // Another call has finished the purge.
		}

		page, err := find[ref](ctx, d, descendants(p.log()).where("deleted", "$ne", true).only().first(pageLen))
		if err != nil {
			return err
		}

		more = len(page) == pageLen
		if more {
			w.lock(p.head())
		} else {
			page = append(page, p.head())
		}
		w.removeAll(among(page))
		return nil
	}})
	return more, err
}
