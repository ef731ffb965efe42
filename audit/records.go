package audit

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
)

// compareAttempts is the most times that a record or a state is compared with its view while it keeps changing.
const compareAttempts = 5

// ObjectStore is a [backends.ViewStore] that can compare a record with its view. The stores of the durable
// and memory packages implement it.
type ObjectStore[K comparable, B any] interface {
	backends.ViewStore[K, B]
	Compare(ctx context.Context, key K, record backends.Record[B]) (backends.Comparison[K], error)
}

// WholeRecord audits a store with a view of one object per record. Rebuild replaces an object only
// while the store holds the record that the new object is derived from.
func WholeRecord[K comparable, B any](store ObjectStore[K, B]) View[K, K] {
	auditor := recordAuditor[K, B, K]{store: store, compareWithView: store.Compare, viewIsObject: true}

	write := func(ctx context.Context, key K, _ []K) (map[K]error, error) {
		projectErr := projectRecord(ctx, store, key)
		if !failure.IsConflict(projectErr) {
			return nil, projectErr
		}

		// Another writer has won the race. If it has replaced the object or made the record pending, nothing
		// remains to be repaired. Otherwise the conflict is returned, so that the repair is retried.
		current, err := auditor.compareKey(ctx, key)
		if err != nil || !current.IsRight() {
			return nil, projectErr
		}
		return asPending(current.Late), nil
	}
	return View[K, K]{Compare: auditor.compare, Write: write, Replace: write}
}

// projectRecord derives the view object of key from the current record, and stores it under that record's fence. It
// does nothing if the key has no record.
func projectRecord[K comparable, B any](ctx context.Context, store ObjectStore[K, B], key K) error {
	record, err := store.Read(ctx, key)
	if err != nil || record.Fence == 0 {
		return err
	}
	return store.Project(ctx, key, record)
}

// RowStore is a [backends.RowStore] that can compare a record with its rows, and remove rows while it
// holds that record. The stores of the durable and memory packages implement it.
type RowStore[K comparable, B any, ID comparable, Row any] interface {
	backends.RowStore[K, B, ID, Row]
	Compare(ctx context.Context, key K, record backends.Record[B]) (backends.Comparison[ID], error)
	RemoveRows(ctx context.Context, key K, record backends.Record[B], ids []ID) error
}

// Rows audits a store with one view row per entry of a record. It reads all rows of a key at once.
//
// If records drop entries, whether through package outbox, [backends.StepForgetting] or your own code,
// the row of each dropped entry is reported as Orphaned. It is that entry's only copy, so do not set
// [View.RemoveOrphans].
func Rows[K comparable, B any, ID comparable, Row any](store RowStore[K, B, ID, Row]) View[K, ID] {
	auditor := recordAuditor[K, B, ID]{store: store, compareWithView: store.Compare}
	return View[K, ID]{
		Compare: auditor.compare,
		Write: func(ctx context.Context, key K, ids []ID) (map[ID]error, error) {
			return writeRows(ctx, store, key, ids)
		},
		Remove: func(ctx context.Context, key K, ids []ID) (map[ID]error, error) {
			return nil, removeOrphanedRows(ctx, store, key, ids)
		},
	}
}

// writeRows restores the rows with these ids by projecting the current record of key. It returns an error for each
// row that it has not written.
func writeRows[K comparable, B any, ID comparable, Row any](
	ctx context.Context, store RowStore[K, B, ID, Row], key K, ids []ID,
) (map[ID]error, error) {
	record, err := store.Read(ctx, key)
	if err != nil || record.Fence == 0 {
		return nil, err
	}
	rejected, projectErr := store.ProjectRows(ctx, key, record)
	if !failure.IsConflict(projectErr) {
		return rejected, projectErr
	}

	// Another writer has won the race, and its projection may have restored the rows already.
	missing, err := store.Missing(ctx, key, record)
	if err != nil {
		return nil, err
	}
	missing = intersect(missing, ids)
	if len(missing) == 0 {
		return nil, nil
	}

	// If the record is pending, its projection will restore them. Otherwise the conflict is returned, so that the
	// repair is retried.
	current, err := store.Read(ctx, key)
	if err != nil {
		return nil, err
	}
	if !current.Behind {
		return nil, projectErr
	}
	return asPending(missing), nil
}

// errNoRecord is the permanent error of removing the rows of a key that has no record.
var errNoRecord = failure.New("audit: the key has no record, so its rows cannot be removed under a fence")

// removeOrphanedRows removes the rows with these ids that still have no entry in the current record of key. The removal
// checks the fence of that record, so it cannot remove the row of an entry that is committed concurrently.
func removeOrphanedRows[K comparable, B any, ID comparable, Row any](
	ctx context.Context, store RowStore[K, B, ID, Row], key K, ids []ID,
) error {
	record, err := store.Read(ctx, key)
	if err != nil {
		return err
	}
	if record.Fence == 0 {
		return errNoRecord
	}

	current, err := store.Compare(ctx, key, record)
	if err != nil {
		return err
	}
	return store.RemoveRows(ctx, key, record, intersect(current.Orphaned, ids))
}

// asPending maps each of ids to errPending. A repair returns this for entries that a pending projection will write.
func asPending[ID comparable](ids []ID) map[ID]error {
	unrepaired := make(map[ID]error, len(ids))
	for _, id := range ids {
		unrepaired[id] = errPending
	}
	return unrepaired
}

// intersect returns the IDs that are in both slices. It modifies the first slice.
func intersect[ID comparable](ids, others []ID) []ID {
	inOthers := make(map[ID]bool, len(others))
	for _, id := range others {
		inOthers[id] = true
	}
	return slices.DeleteFunc(ids, func(id ID) bool { return !inOthers[id] })
}

// recordAuditor compares records with their views, for [WholeRecord] and [Rows].
type recordAuditor[K comparable, B any, ID comparable] struct {
	store backends.Store[K, B]
	// compareWithView is the store's Compare method. It reads the view, and knows nothing of concurrent writes.
	compareWithView func(context.Context, K, backends.Record[B]) (backends.Comparison[ID], error)
	// viewIsObject says that the view is one object, which every projection replaces. Rows, in contrast, never change.
	viewIsObject bool
}

// compare implements View.Compare. It yields all differences of a record as a single page.
func (a recordAuditor[K, B, ID]) compare(ctx context.Context, key K) iter.Seq2[backends.Comparison[ID], error] {
	return func(yield func(backends.Comparison[ID], error) bool) { yield(a.compareKey(ctx, key)) }
}

// compareKey compares the record of key with its view, and omits any difference that a concurrent write explains.
//
// A difference is real if the record still has the same fence after the view was read. Otherwise compareKey starts
// again with the newer record. If the record changes during every attempt, compareKey reports only what was wrong in
// all attempts. A row that was written after the record was read looks like an orphan in that attempt, but not in the
// next, because the newer record has the row's entry.
func (a recordAuditor[K, B, ID]) compareKey(ctx context.Context, key K) (backends.Comparison[ID], error) {
	var persistent backends.Comparison[ID] // The damage that every attempt so far has found.
	record, err := a.store.Read(ctx, key)
	if err != nil {
		return persistent, err
	}

	for attempt := range compareAttempts {
		found, err := a.compareWithView(ctx, key, record)
		if err != nil || found.IsRight() {
			return found, err
		}
		current, err := a.store.Read(ctx, key)
		if err != nil || current.Fence == record.Fence {
			return found, err
		}

		if attempt > 0 {
			found.Missing = intersect(found.Missing, persistent.Missing)
			found.Different = intersect(found.Different, persistent.Different)
			found.Orphaned = intersect(found.Orphaned, persistent.Orphaned)
		}
		persistent = found
		record = current
	}

	// A view that is a single object may have been derived from a newer record in every attempt, so a difference proves
	// no damage.
	if a.viewIsObject {
		persistent.Late = persistent.Different
		persistent.Different = nil
	}
	return persistent, nil
}

// errChanged says that a concurrent write has invalidated a comparison. It is not permanent.
var errChanged = errors.New("it has changed while it was compared")

// changedError returns errChanged as a conflict on key.
func changedError(key any) error {
	return &backends.Error{Op: "compare", Key: key, Class: backends.ErrConflict, Err: errChanged}
}
