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
//
// # Repairs
//
// Rebuild writes missing rows and replaces wrong objects. It neither truncates a view nor rewinds a
// checkpoint, so the view stays readable. It never rewrites an existing row: delete a wrong row, and
// Rebuild writes it again. To change the format of all rows, backfill a view with a new name and switch
// readers to it, as examples/migration does.
//
// A store does not remember which entries an operator has discarded from a view. Verify reports them
// as [Missing], and Rebuild delivers them again. To keep one out, have the find function of [Entries]
// report it as present and correct.
//
// Orphans are kept unless [View.RemoveOrphans] is set. Never set it for records that use
// [backends.StepForgetting]: the view holds the only copy of their entries, and all look like orphans.
package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/sourcegraph/conc/pool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/pipeline/pace"
	"github.com/goferry/goferry/schedule"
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

	// RemoveOrphans lets Rebuild remove rows that have no entry in the source. They may be the only
	// copy.
	RemoveOrphans bool
	// Concurrency limits how many keys are compared at once. Default 8.
	Concurrency int
	// Rate limits how many entries Rebuild writes or removes per second, across all keys, with a
	// burst of up to one second's worth. Default 10,000.
	Rate int
	// OnFinding, if not nil, is called for each finding. It is called concurrently.
	OnFinding func(Finding[K, ID])

	// ofService is set by [Service], and forgets if the definition lets retention remove IDs and whole keys.
	ofService, forgets bool
}

// Verify compares the views of keys with their sources, and writes nothing. It blocks until it has
// compared them all or ctx ends. An error means that the comparison is incomplete. It is the first
// one that occurred; the other keys were still compared.
func (v View[K, ID]) Verify(ctx context.Context, keys iter.Seq2[K, error]) (Summary, error) {
	return v.walk(ctx, keys, false)
}

// Rebuild is Verify that also repairs what it finds, as the package documentation describes. It
// blocks as long as Rate requires. If it is interrupted, call it again: it writes only what is
// still missing. An error may also say why an entry was not repaired.
func (v View[K, ID]) Rebuild(ctx context.Context, keys iter.Seq2[K, error]) (Summary, error) {
	return v.walk(ctx, keys, true)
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

// again is when to look again at a key that has changed meanwhile, or whose store has failed.
var again = schedule.Exponential(5 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))

// walk is one run over all keys.
type walk[K, ID comparable] struct {
	View[K, ID]
	mends bool
	pace  *pace.Pace
	mu    sync.Mutex
	sum   Summary // guarded by mu
	err   error   // guarded by mu; the first
}

func (v View[K, ID]) walk(ctx context.Context, keys iter.Seq2[K, error], mends bool) (Summary, error) {
	if v.Compare == nil {
		panic("audit: View.Compare is nil")
	}
	w := &walk[K, ID]{View: v, mends: mends, pace: pace.New(v.Rate)}
	if !v.RemoveOrphans {
		w.Remove = nil
	}
	w.each(ctx, keys)
	if err := ctx.Err(); err != nil {
		w.err = err
	}
	if w.err != nil {
		return w.sum, fmt.Errorf("audit: incomplete, %d keys have failed: %w", w.sum.Failed, w.err)
	}
	return w.sum, nil
}

func (w *walk[K, ID]) each(ctx context.Context, keys iter.Seq2[K, error]) {
	all := pool.New().WithMaxGoroutines(cmp.Or(w.Concurrency, 8))
	defer all.Wait()
	for key, err := range keys {
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			w.note(Summary{Failed: 1}, err)
			continue
		}
		all.Go(func() {
			if err := w.visit(ctx, key); err != nil {
				w.note(Summary{Failed: 1}, err)
			} else {
				w.note(Summary{Keys: 1}, nil)
			}
		})
	}
}

func (w *walk[K, ID]) note(more Summary, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sum = w.sum.plus(more)
	w.err = cmp.Or(w.err, err)
}

// visit compares one key, and mends it part by part, so that it holds no more than a part in memory.
func (w *walk[K, ID]) visit(ctx context.Context, key K) error {
	begun := false
	return retry(ctx, again.While(func(error) bool { return !begun }), func(ctx context.Context) error {
		for part, err := range w.Compare(ctx, key) {
			if err != nil {
				return err
			}
			begun = true
			w.note(Summary{Entries: part.Entries, Trimmed: part.Trimmed}, nil)
			w.settle(ctx, key, Late, part.Late, nil)
			w.settle(ctx, key, Missing, part.Missing, w.Write)
			w.settle(ctx, key, Different, part.Different, w.Replace)
			w.settle(ctx, key, Orphaned, part.Orphaned, w.Remove)
		}
		return nil
	})
}

// settle reports entries of which one thing is said, and mends them first if it may.
func (w *walk[K, ID]) settle(ctx context.Context, key K, verdict Verdict, ids []ID, mend func(context.Context, K, []ID) (map[ID]error, error)) {
	if len(ids) == 0 {
		return
	}
	mends := w.mends && mend != nil
	var left map[ID]error
	var err error
	if mends {
		err = w.inPace(ctx, len(ids))
	}
	if mends && err == nil {
		err = retry(ctx, again, func(ctx context.Context) (err error) {
			left, err = mend(ctx, key, slices.Clone(ids))
			return err
		})
	}
	sum, first := Summary{}, err
	for _, id := range ids {
		f := Finding[K, ID]{Key: key, ID: id, Verdict: verdict, Err: cmp.Or(err, left[id])}
		f.Mended = mends && f.Err == nil
		if errors.Is(f.Err, errPending) {
			f.Verdict, f.Err = Late, nil
		}
		first = cmp.Or(first, f.Err)
		sum = sum.plus(f.count())
		if w.OnFinding != nil {
			w.OnFinding(f)
		}
	}
	w.note(sum, first)
}

func (w *walk[K, ID]) inPace(ctx context.Context, entries int) error {
	ok, err := w.pace.Wait(ctx, entries)
	if err == nil && !ok {
		err = context.DeadlineExceeded // It would come before their turn.
	}
	return err
}

// retry runs do as a schedule says. If a function of the user panics, that is the error.
func retry(ctx context.Context, s schedule.Schedule, do func(context.Context) error) (err error) {
	defer failure.Recover(&err)
	_, err = schedule.Retry(ctx, s, func(ctx context.Context) (struct{}, error) { return struct{}{}, do(ctx) })
	return err
}
