// Package backends defines the store interfaces that FoldWrite and ProjectedWrite write through.
//
// A [Store] holds one [Record] per key and supports compare-and-swap. A [ViewStore] adds one view
// object per record, and a [RowStore] one view row per entry. A [LogStore] holds append-only logs
// instead. Pipelines are built from these interfaces' method expressions, so they run on any
// implementation:
//
//	type Store = backends.ViewStore[string, Account]
//
//	var write = projected.WholeRecord(
//		fold.New[*backends.Error](Entry.Ident, Store.Read, backends.Step(apply), Store.Commit, retry),
//		backends.Record[Account].Pending,
//		Store.Project,
//	)
//
// # Fences
//
// A [Fence] is a version token. Every write changes it, even one that only clears the pending
// marker, and a key never reuses one, even after deletion. An equal fence therefore means that body
// and marker are unchanged. Fences are never ordered, so a store may use nonzero random values of at
// least 63 bits instead of a counter: the chance that a stale fence matches is negligible.
//
// # Outcomes
//
// A write succeeds, definitely fails ([ErrConflict] or [ErrRefused]), or has an unknown outcome
// ([ErrUnknown]): it may have happened or may still happen. A store in doubt, as after cancellation
// during a write, must return ErrUnknown.
//
// A write that can never succeed has a permanent cause, such as [ErrTooLarge], [ErrInvalid] or
// [ErrUndecodable], and is not retried. A ferry splits the batch so that valid inputs are still
// stored. See package failure.
//
// # Records
//
// The zero Record represents an absent key and is not pending. Returned records may share memory,
// including spare slice capacity, so a step must copy slices and maps before changing them. Reading
// a record that this build cannot decode returns [ErrUndecodable]; the record is left intact and
// other keys are unaffected.
package backends

import (
	"context"
	"iter"
)

// Fence is what a conditional write compares. It has no meaning but to be equal or not, and every
// write of a record gives it a new value. A key that the store does not hold has fence 0.
type Fence uint64

// Record is what a store keeps for one key.
type Record[B any] struct {
	// Body is the user's part: the entries, or whatever their identities and the view can be told
	// from.
	Body B
	// Fence is set by the store. A step must not change it.
	Fence Fence
	// Behind is the marker: it is true while the view does not show the body yet. A commit of a
	// changed body sets it, and only a projection clears it.
	Behind bool
	// Refused is set by the store, for a record whose view was refused: see [Parker]. It is nil for
	// all others. Do not change what it points to.
	Refused *Refusal
}

// Pending reports whether the record's view is not up to date.
func (r Record[B]) Pending() bool { return r.Behind }

// Refusal returns what Refused points to, the zero Refusal if that is nil.
func (r Record[B]) Refusal() Refusal {
	if r.Refused == nil {
		return Refusal{}
	}
	return *r.Refused
}

// Step returns step as a step on records, as fold.New asks for it. If step reports a change, the
// record gets the new body and is marked as pending. Otherwise it stays as it is.
func Step[B, I, O any](step func(body B, input I) (next B, out O, changed bool)) func(Record[B], I) (Record[B], O, bool) {
	return func(record Record[B], input I) (Record[B], O, bool) {
		next, out, changed := step(record.Body, input)
		if changed {
			record.Body, record.Behind = next, true
		}
		return record, out, changed
	}
}

// RowsOf returns a function that yields the rows of a record, as projected.Rows asks for it. of
// yields the rows of a body.
func RowsOf[B any, ID comparable, Row any](of func(B) iter.Seq2[ID, Row]) func(Record[B]) iter.Seq2[ID, Row] {
	return func(record Record[B]) iter.Seq2[ID, Row] { return of(record.Body) }
}

// Store keeps records. Its methods may be called by any number of goroutines at once, and those of
// a durable store by any number of processes. They return soon after their context ends. Their
// errors are [*Error]s.
type Store[K comparable, B any] interface {
	// Read returns the record of key, or the zero record if there is none. It sees every write that
	// had returned before Read was called.
	Read(ctx context.Context, key K) (Record[B], error)

	// Commit stores the body and the marker of next if the store still holds read, and fails with
	// [ErrConflict] otherwise. It returns the record as stored, with its new fence. It never clears
	// a marker: if the stored record is pending it stays so, whatever next says.
	Commit(ctx context.Context, key K, read, next Record[B]) (Record[B], error)

	// PendingKeys yields the keys of pending records, in no particular order: at least those that
	// were pending before the call and still are. It leaves out parked ones: see [Parker]. For what
	// it cannot list it yields an error.
	PendingKeys(ctx context.Context) iter.Seq2[K, error]
}

// ViewStore is a Store with a view of one object per record.
type ViewStore[K comparable, B any] interface {
	Store[K, B]

	// Project writes the view of record and clears its marker, in one write, if the store still
	// holds record. It fails with [ErrConflict] otherwise.
	Project(ctx context.Context, key K, record Record[B]) error
}

// RowStore is a Store with a view of one row per entry.
type RowStore[K comparable, B any, ID comparable, Row any] interface {
	Store[K, B]

	// Missing returns the identities of the entries of record that have no row in the view.
	Missing(ctx context.Context, key K, record Record[B]) ([]ID, error)

	// Put writes each of rows unless the view has a row with the same identity already, which is no
	// error. It returns one error per row, in their order, nil for each that the view has now.
	Put(ctx context.Context, key K, rows []Row) []error

	// Clear clears the marker of record if the store still holds record. It fails with
	// [ErrConflict] otherwise.
	Clear(ctx context.Context, key K, record Record[B]) error

	// ProjectRows is a whole projection: it puts the rows of record that are missing and clears its
	// marker, in one write if the store can, if the store still holds record. It fails with
	// [ErrConflict] otherwise. If the rows of some entries can never be put, it returns these
	// entries, each with the reason; the other rows are put, and the marker stays set. ProjectRows
	// has the type of function that projected.New takes.
	ProjectRows(ctx context.Context, key K, record Record[B]) (left map[ID]error, err error)
}
