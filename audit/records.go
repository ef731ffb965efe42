package audit

import (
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
	write := func(ctx context.Context, key K, _ []K) (map[K]error, error) {
		record, err := store.Read(ctx, key)
		if err != nil || record.Fence == 0 {
			return nil, err
		}
		// A writer that wins every race for the fence replaces the object itself.
		if now, err := store.Compare(ctx, key, record); err == nil && now.IsRight() && !record.Behind {
			return nil, nil
		}
		return nil, store.Project(ctx, key, record)
	}
	return View[K, K]{Compare: ofRecords(store, store.Compare), Write: write, Replace: write}
}

// RowStore is a [backends.RowStore] that can compare, and remove rows while it holds a record. The
// stores of the durable and memory packages do.
type RowStore[K comparable, B any, ID comparable, Row any] interface {
	backends.RowStore[K, B, ID, Row]
	Compare(ctx context.Context, key K, record backends.Record[B]) (backends.Comparison[ID], error)
	RemoveRows(ctx context.Context, key K, record backends.Record[B], ids []ID) error
}

var errNoRecord = failure.New("audit: the key has no record, so its rows cannot be removed under a fence")

// Rows is for a store with a view of one row per entry of a record. It reads all rows of a key at once.
//
// If the records forget their entries by [backends.StepForgetting], every row of a forgotten entry is
// Orphaned, and is the only copy of it.
func Rows[K comparable, B any, ID comparable, Row any](store RowStore[K, B, ID, Row]) View[K, ID] {
	return View[K, ID]{
		Compare: ofRecords(store, store.Compare),
		Write: func(ctx context.Context, key K, ids []ID) (map[ID]error, error) {
			record, err := store.Read(ctx, key)
			if err != nil || record.Fence == 0 {
				return nil, err
			}
			left, err := store.ProjectRows(ctx, key, record)
			if failure.IsConflict(err) && haveRows(ctx, store, key, record, ids) {
				return nil, nil // The writer that won the race has restored them.
			}
			return left, err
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
			asked := make(map[ID]bool, len(ids))
			for _, id := range ids {
				asked[id] = true
			}
			still := slices.DeleteFunc(now.Orphaned, func(id ID) bool { return !asked[id] })
			return nil, store.RemoveRows(ctx, key, record, still)
		},
	}
}

// haveRows reports whether those of ids that record holds are known to have a row.
func haveRows[K comparable, B any, ID comparable, Row any](
	ctx context.Context, store RowStore[K, B, ID, Row], key K, record backends.Record[B], ids []ID,
) bool {
	missing, err := store.Missing(ctx, key, record)
	return err == nil && !slices.ContainsFunc(missing, func(id ID) bool { return slices.Contains(ids, id) })
}

var errChanged = errors.New("it has changed while it was compared")

// ofRecords compares records with their views. What looks wrong is so only if the record is still the
// same after the view was read: another write explains the rest.
func ofRecords[K comparable, B any, ID comparable](
	store backends.Store[K, B], compare func(context.Context, K, backends.Record[B]) (backends.Comparison[ID], error),
) func(context.Context, K) iter.Seq2[backends.Comparison[ID], error] {
	look := func(ctx context.Context, key K) (found backends.Comparison[ID], err error) {
		record, err := store.Read(ctx, key)
		if err != nil {
			return found, err
		}
		if found, err = compare(ctx, key, record); err != nil || found.IsRight() {
			return found, err
		}
		now, err := store.Read(ctx, key)
		if err == nil && now.Fence != record.Fence {
			err = changed(key)
		}
		return found, err
	}
	return func(ctx context.Context, key K) iter.Seq2[backends.Comparison[ID], error] {
		return func(yield func(backends.Comparison[ID], error) bool) { yield(look(ctx, key)) }
	}
}

func changed(key any) error {
	return &backends.Error{Op: "compare", Key: key, Class: backends.ErrConflict, Err: errChanged}
}
