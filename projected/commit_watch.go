package projected

import (
	"context"
	"math"
	"reflect"
	"sync"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/base/landed"
)

// This file notices a Write that has not returned what it has stored. Such a result lacks the marker, so its inputs would be
// answered as [Projected] without any projection. See DESIGN.md#commits-and-recovery.

// commitWatch is a copy of a pipeline's fold that keeps the records of its successful write. It serves one call at a time.
type commitWatch[R any, E error, K comparable, I any, ID comparable, S, O any] struct {
	fold  fold.FoldWrite[R, E, K, I, ID, S, O]
	write writtenRecords[S]
}

// writtenRecords has the arguments and the result of a Write. All are zero if there was none.
type writtenRecords[S any] struct{ read, next, returned S }

// newCommitWatches returns a pool of [commitWatch] for f, so that a call allocates none. It returns nil for the fold of an
// outbox, a log or a service, whose Write is this module's own.
func newCommitWatches[R any, E error, K comparable, I any, ID comparable, S, O any](f fold.FoldWrite[R, E, K, I, ID, S, O]) *sync.Pool {
	if landed.ProofOf(&f) != nil {
		return nil
	}

	return &sync.Pool{New: func() any {
		watch := &commitWatch[R, E, K, I, ID, S, O]{fold: f}
		watch.fold.Write = func(env R, ctx context.Context, key K, read, next S) (S, error) {
			returned, err := f.Write(env, ctx, key, read, next)
			if err == nil {
				watch.write = writtenRecords[S]{read: read, next: next, returned: returned}
			}
			return returned, err
		}
		return watch
	}}
}

// runFold runs the fold. If mustRead is true, it has committed, but *record is not what it has stored.
func (b *bound[R, E, K, I, ID, S, O]) runFold(ctx context.Context, key K, inputs []I, record *S) (results []O, mustRead bool, err error) {
	if b.watches == nil {
		results, err = b.w.Fold.Run(b.env, ctx, key, inputs, record)
		return results, false, err
	}

	watch := b.watches.Get().(*commitWatch[R, E, K, I, ID, S, O])
	results, err = watch.fold.Run(b.env, ctx, key, inputs, record)
	mustRead = watch.write.returnedOldRecord()

	watch.write = writtenRecords[S]{}
	b.watches.Put(watch)
	return results, mustRead, err
}

// returnedOldRecord reports whether the write has returned the zero record or the one that it was to replace, although it
// was given another.
func (w *writtenRecords[S]) returnedOldRecord() bool {
	read := reflect.ValueOf(&w.read).Elem()
	next := reflect.ValueOf(&w.next).Elem()
	returned := reflect.ValueOf(&w.returned).Elem()

	isOld := returned.IsZero() || isCopy(returned, read)
	return isOld && !isCopy(returned, next)
}

// isCopy reports whether a could be the result of assigning b. Unlike reflect.DeepEqual it follows no pointer, so it is cheap
// for a large record, and reads nothing that other goroutines may be changing.
func isCopy(a, b reflect.Value) bool {
	switch a.Kind() {
	case reflect.Struct:
		for i := range a.NumField() {
			if !isCopy(a.Field(i), b.Field(i)) {
				return false
			}
		}
		return true

	case reflect.Array:
		for i := range a.Len() {
			if !isCopy(a.Index(i), b.Index(i)) {
				return false
			}
		}
		return true

	case reflect.Interface:
		if a.IsNil() || b.IsNil() {
			return a.IsNil() == b.IsNil()
		}
		return a.Elem().Type() == b.Elem().Type() && isCopy(a.Elem(), b.Elem())

	case reflect.Slice:
		return a.Len() == b.Len() && a.Pointer() == b.Pointer()
	case reflect.Map, reflect.Func:
		return a.Pointer() == b.Pointer()
	case reflect.Float32, reflect.Float64: // NaN is not equal to its copy.
		return math.Float64bits(a.Float()) == math.Float64bits(b.Float())
	}
	return a.Equal(b)
}
