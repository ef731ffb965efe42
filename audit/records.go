package audit

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
)

// ObjectStore is a [backends.ViewStore] that can compare. The stores of the durable and memory packages
// do.
type ObjectStore[K comparable, B any] interface {
	backends.ViewStore[K, B]
	Compare(ctx context.Context, key K, record backends.Record[B]) (backends.Comparison[K], error)
}

// WholeRecord is for a store with a view of one object per record. Rebuild replaces an object only
// while the store holds the record that it is made of.
func WholeRecord[K comparable, B any](store ObjectStore[K, B]) View[K, K] {
	objects := records[K, B, K]{store: store, compare: store.Compare, replaced: true}
	project := func(ctx context.Context, key K) error {
		record, err := store.Read(ctx, key)
		if err != nil || record.Fence == 0 {
			return err
		}
		return store.Project(ctx, key, record)
	}
	write := func(ctx context.Context, key K, _ []K) (map[K]error, error) {
		err := project(ctx, key)
		if failure.IsConflict(err) { // The writer that won the race replaces the object itself.
			if now, err := objects.look(ctx, key); err == nil && now.IsRight() {
				return pending(now.Late), nil
			}
		}
		return nil, err
	}
	return View[K, K]{Compare: objects.parts, Write: write, Replace: write}
}

// RowStore is a [backends.RowStore] that can compare, and remove rows while it holds a record. The
// stores of the durable and memory packages do.
type RowStore[K comparable, B any, ID comparable, Row any] interface {
	backends.RowStore[K, B, ID, Row]
	Compare(ctx context.Context, key K, record backends.Record[B]) (backends.Comparison[ID], error)
	RemoveRows(ctx context.Context, key K, record backends.Record[B], ids []ID) error
}

var errNoRecord = failure.New("audit: the key has no record, so its rows cannot be removed under a fence")

// Rows audits a store with one view row per entry of a record. It reads all rows of a key at once.
//
// With [backends.StepForgetting], the row of every forgotten entry is reported as Orphaned, and is
// that entry's only copy.
func Rows[K comparable, B any, ID comparable, Row any](store RowStore[K, B, ID, Row]) View[K, ID] {
	return View[K, ID]{
		Compare: records[K, B, ID]{store: store, compare: store.Compare}.parts,
		Write: func(ctx context.Context, key K, ids []ID) (map[ID]error, error) {
			return writeRows(ctx, store, key, ids)
		},
		Remove: func(ctx context.Context, key K, ids []ID) (map[ID]error, error) {
			record, err := store.Read(ctx, key)
			if err != nil {
				return nil, err
			}
			if record.Fence == 0 {
				return nil, errNoRecord
			}
			now, err := store.Compare(ctx, key, record)
			if err != nil {
				return nil, err
			}
			return nil, store.RemoveRows(ctx, key, record, common(now.Orphaned, ids))
		},
	}
}

// writeRows projects the record of key. If a writer wins the race, its projection restores the rows.
func writeRows[K comparable, B any, ID comparable, Row any](ctx context.Context, store RowStore[K, B, ID, Row], key K, ids []ID) (map[ID]error, error) {
	record, err := store.Read(ctx, key)
	if err != nil || record.Fence == 0 {
		return nil, err
	}
	left, conflict := store.ProjectRows(ctx, key, record)
	if !failure.IsConflict(conflict) {
		return left, conflict
	}
	missing, err := store.Missing(ctx, key, record)
	if missing = common(missing, ids); err != nil || len(missing) == 0 {
		return nil, err
	}
	if now, err := store.Read(ctx, key); err != nil || !now.Behind {
		return nil, cmp.Or(err, conflict)
	}
	return pending(missing), nil
}

// errPending is the result of a repair that a concurrent commit has taken over. The entry is [Late].
var errPending = errors.New("audit: the entry is pending")

func pending[ID comparable](ids []ID) map[ID]error {
	left := make(map[ID]error, len(ids))
	for _, id := range ids {
		left[id] = errPending
	}
	return left
}

// common returns the elements of ids that others has too. It modifies ids.
func common[ID comparable](ids, others []ID) []ID {
	has := make(map[ID]bool, len(others))
	for _, id := range others {
		has[id] = true
	}
	return slices.DeleteFunc(ids, func(id ID) bool { return !has[id] })
}

// records compares records with their views.
type records[K comparable, B any, ID comparable] struct {
	store    backends.Store[K, B]
	compare  func(context.Context, K, backends.Record[B]) (backends.Comparison[ID], error)
	replaced bool // Every projection replaces the view. Rows, in contrast, never change.
}

func (r records[K, B, ID]) parts(ctx context.Context, key K) iter.Seq2[backends.Comparison[ID], error] {
	return func(yield func(backends.Comparison[ID], error) bool) { yield(r.look(ctx, key)) }
}

// look trusts a difference if the record is still the same after the view was read. If the record
// keeps changing, it reports only what was wrong in every attempt: a row that is newer than one
// version of the record has its entry in the next.
func (r records[K, B, ID]) look(ctx context.Context, key K) (always backends.Comparison[ID], err error) {
	record, err := r.store.Read(ctx, key)
	if err != nil {
		return always, err
	}
	for attempt := range compareAttempts {
		found, err := r.compare(ctx, key, record)
		if err != nil || found.IsRight() {
			return found, err
		}
		now, err := r.store.Read(ctx, key)
		if err != nil || now.Fence == record.Fence {
			return found, err
		}
		if attempt > 0 {
			found.Missing = common(found.Missing, always.Missing)
			found.Different = common(found.Different, always.Different)
			found.Orphaned = common(found.Orphaned, always.Orphaned)
		}
		always, record = found, now
	}
	if r.replaced { // The object may have been newer than the record each time.
		always.Late, always.Different = always.Different, nil
	}
	return always, nil
}

var errChanged = errors.New("it has changed while it was compared")

func changed(key any) error {
	return &backends.Error{Op: "compare", Key: key, Class: backends.ErrConflict, Err: errChanged}
}
