// Package audit compares views (read models) with their sources and repairs them.
//
// A manual edit, a restored backup or a faulty projection can leave a view with missing or wrong rows.
// The store still considers such a view up to date, so no sweeper repairs it. [View.Verify] finds the
// damage, and [View.Rebuild] writes what is missing:
//
//	balances := audit.WholeRecord(store)
//	found, err := balances.Verify(ctx, store.Keys(ctx))
//	fmt.Println(found, err) // 1200 keys with 1200 entries: 3 late, 1 missing, 0 different, 0 orphaned <nil>
//
// Use [WholeRecord] or [Rows] for a view of records, and [Entries] or [State] for a view of logs.
// [Orphans] also finds rows that have no log entry. Trimmed entries cannot be compared;
// [Summary].Trimmed counts them.
//
// [Service] takes the definition of a service, so importing this package also compiles package goferry.
//
// # Repairs
//
// Rebuild writes missing rows and replaces wrong objects. It neither truncates a view nor rewinds a
// checkpoint, so the view stays readable. It never rewrites an existing row: delete a wrong row, and
// Rebuild writes it again. To change the format of all rows in a view of logs, backfill a view with a new
// name and switch readers to it. docs/logs.md#replacing-a-view has the steps.
//
// A store does not remember which entries an operator has discarded from a view. Verify reports them
// as [Missing], and Rebuild delivers them again. To keep one out, have the find function of [Entries]
// report it as present and correct.
//
// Orphans are kept unless [View.RemoveOrphans] is set. Never set it if records drop entries, whether
// through package outbox, [backends.StepForgetting] or your own code. The row of a dropped entry looks
// like an orphan, but is the only copy.
//
// # Concurrency
//
// Verify and Rebuild may run in several processes, concurrently with writers and sweepers. A difference
// caused by a concurrent commit or projection is never reported as damage. A pending entry is [Late]:
// a sweeper will project it. Damage that a concurrent projection repairs during Rebuild counts as
// repaired. An object that changes faster than it can be compared is Late, and so is damage to a record
// that a concurrent commit makes pending, because its projection repairs it.
//
// Two repairs need a gap between a record's commits, and fail with a conflict without one: removing
// orphans, and writing the view of a record whose commits do not mark it as pending.
//
// Callbacks may modify the slices that they receive. With the in-memory stores, maps and pointers
// inside a state or entry are shared with the store and must not be modified.
package audit

import (
	"context"
	"iter"

	"github.com/goferry/goferry/backends"
)

// View pairs a view with its source. This package's functions make one for the bundled stores. For
// other stores, set Compare and, as needed, Write, Replace and Remove. They are called
// concurrently.
//
// Set the other fields before calling Verify or Rebuild, which may run concurrently.
type View[K, ID comparable] struct {
	// Compare yields a key's differences, page by page, and writes nothing. It must not report as
	// damage what a concurrent write explains. An error ends it. If it had yielded nothing else and
	// the error is not permanent, it is retried shortly, so it may fail when the key changes under
	// it.
	Compare func(ctx context.Context, key K) iter.Seq2[backends.Comparison[ID], error]

	// Write writes missing entries, Replace rewrites different ones, and Remove removes orphans.
	// Each rechecks the source first, and returns the entries that it left unchanged. Errors are
	// retried unless they are permanent. A nil function repairs nothing.
	Write, Replace, Remove func(ctx context.Context, key K, ids []ID) (left map[ID]error, err error)

	// RemoveOrphans lets Rebuild remove rows that have no entry in the source. Never set it if records
	// drop entries, because the rows of those entries are the only copy.
	RemoveOrphans bool
	// Concurrency limits how many keys are compared at once. Default 8.
	Concurrency int
	// Rate limits how many entries Rebuild writes or removes per second, across all keys, with a
	// burst of up to one second's worth. Default 10,000. On SQLite, that can make the writes of other
	// processes fail: docs/ferryctl.md#verify-and-rebuild says what to set.
	Rate int
	// OnFinding, if not nil, is called for each finding. It is called concurrently.
	OnFinding func(Finding[K, ID])

	// ofService says that the source is the logs of a service. [Service] sets it, and [Orphans] reads it.
	ofService bool
	// forgetsIDs says that the service's retention policy may remove the IDs of old entries, and whole keys.
	forgetsIDs bool
}

// Verify compares the views of keys with their sources, and writes nothing. It blocks until it has
// compared them all or ctx ends. An error means that the comparison is incomplete. It is the first
// one that occurred; the other keys were still compared.
func (v View[K, ID]) Verify(ctx context.Context, keys iter.Seq2[K, error]) (Summary, error) {
	return v.audit(ctx, keys, verifyOnly)
}

// Rebuild compares the views of keys as [View.Verify] does, and repairs what it finds, as the package
// documentation describes. It blocks as long as Rate requires. If it is interrupted, call it again: it
// writes only what is still missing. An error may also say why an entry was not repaired.
func (v View[K, ID]) Rebuild(ctx context.Context, keys iter.Seq2[K, error]) (Summary, error) {
	return v.audit(ctx, keys, verifyAndRepair)
}

// Keys yields keys, for [View.Verify] and [View.Rebuild].
func Keys[K any](keys ...K) iter.Seq2[K, error] {
	return func(yield func(K, error) bool) {
		for _, key := range keys {
			if !yield(key, nil) {
				return
			}
		}
	}
}
