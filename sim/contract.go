package sim

import (
	"context"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// ContractKit is the [Kit] that [ForViewStore] and [ForRowStore] return. It brings its own step, whose inputs
// are strings, called names. A name is also its own ID and its own row, and a record's body is a list of
// names.
type ContractKit[R any] = Kit[R, *backends.Error, string, string, string, backends.Record[[]string], int]

// ForViewStore returns the Kit of a store that implements [backends.ViewStore]. open returns a store whose
// view is the list of names itself, and view reads that view:
//
//	func TestStore(t *testing.T) {
//		open := func(t *testing.T) *Store { return New(slices.Clone[[]string]) }
//		sim.ForViewStore(open, (*Store).View).Test(t)
//	}
//
// ForViewStore sets every required field of the Kit. It also sets Delete if the store has that method, and
// Park if the store is a [backends.Parker].
//
// By default, keys may have any bytes, and names are text. If the store takes only text as keys, set Key to
// [AnyText]. If it takes any bytes as names, set Input to a function that returns [AnyBytes].
//
// If the view is a second object or keeps a checkpoint, Project may succeed for a record that has changed
// since it was read. Set [Kit.Checkpointed] to allow that.
func ForViewStore[R backends.ViewStore[string, []string]](
	open func(t *testing.T) R,
	view func(store R, ctx context.Context, key string) (names []string, ok bool, err error),
) *ContractKit[R] {
	k := ForProjected(projected.WholeRecord(contractFold[R](), backends.Record[[]string].Pending, R.Project))
	fillIn(k, open, R.PendingKeys)
	k.View = func(store R, ctx context.Context, key string) ([]string, error) {
		names, _, err := view(store, ctx, key)
		return names, err
	}
	return k
}

// ForRowStore returns the Kit of a store that implements [backends.RowStore], with the same fields set as by
// [ForViewStore]. open returns a store that makes its rows with [EachName], and rows reads the rows of a key.
// The test projects in both ways that the interface has: row by row, and with ProjectRows.
func ForRowStore[R backends.RowStore[string, []string, string, string]](
	open func(t *testing.T) R,
	rows func(store R, ctx context.Context, key string) (names []string, err error),
) *ContractKit[R] {
	k := ForRows(contractFold[R](), backends.Record[[]string].Pending, backends.RowsOf(EachName), R.Missing, R.Put, R.Clear)
	atOnce := ForProjected(projected.New(contractFold[R](), backends.Record[[]string].Pending, R.ProjectRows))
	k.projections = append(k.projections, atOnce.projections...)
	byRow := k.write.Project
	k.write.Project = func(store R, ctx context.Context, key string, record backends.Record[[]string]) (projected.Projection[string], error) {
		if len(record.Body)%4 == 0 { // The process of Child commits two names at a time, and projects in both ways.
			return store.ProjectRows(ctx, key, record)
		}
		return byRow(store, ctx, key, record)
	}
	fillIn(k, open, R.PendingKeys)
	k.View = rows
	return k
}

// EachName yields every name of a list as its own row. Give it to the stores that you test with
// [ForRowStore].
func EachName(log []string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for _, name := range log {
			if !yield(name, name) {
				return
			}
		}
	}
}

func contractFold[R backends.Store[string, []string]]() fold.FoldWrite[R, *backends.Error, string, string, string, backends.Record[[]string], int] {
	itself := func(name string) string { return name }
	// A commit must not clear the marker of a pending record, even if next.Behind is false.
	commit := func(store R, ctx context.Context, key string, read, next backends.Record[[]string]) (backends.Record[[]string], error) {
		next.Behind = !read.Behind || len(next.Body)%2 == 0
		return store.Commit(ctx, key, read, next)
	}
	return fold.New[*backends.Error](itself, R.Read, backends.Step(addName), commit, schedule.Recurs(20))
}

// addName adds a name to a list, and returns its index there.
func addName(log []string, name string) (next []string, place int, changed bool) {
	if at := slices.Index(log, name); at >= 0 {
		return log, at, false
	}
	return append(slices.Clip(log), name), len(log), true
}

// fillInNames sets what is the same for all stores of names.
func fillInNames[R, S any](k *Kit[R, *backends.Error, string, string, string, S, int], open func(*testing.T) R, pending func(R, context.Context) iter.Seq2[string, error]) {
	k.Open, k.PendingKeys = open, pending
	k.ownState = true
	k.Failure = func() *backends.Error { return &backends.Error{Op: "store", Class: backends.ErrRefused} }
	k.Key = AnyBytes
	k.Input = func(_ string, n int) string { return AnyText(n) } // JSON, the default codec, takes only text.
}

func fillIn[R any](k *ContractKit[R], open func(*testing.T) R, pending func(R, context.Context) iter.Seq2[string, error]) {
	fillInNames(k, open, pending)
	k.Log = func(record backends.Record[[]string]) []string { return record.Body }
	k.Delete = deleteOf[R, backends.Record[[]string]]()
	var none R
	if _, ok := any(none).(backends.Parker[string, []string]); ok {
		k.Park = func(store R, ctx context.Context, key string, read backends.Record[[]string]) error {
			refused := backends.Refusal{Since: time.Now(), Tries: 1, Cause: "for the test", Parked: true}
			return any(store).(backends.Parker[string, []string]).Refuse(ctx, key, read, refused)
		}
	}
}

// deleteOf returns the method Delete of a store, nil if it has none.
func deleteOf[R, S any]() func(store R, ctx context.Context, key string, read S) error {
	type deleter interface {
		Delete(ctx context.Context, key string, read S) error
	}
	var none R
	if _, ok := any(none).(deleter); !ok {
		return nil
	}
	return func(store R, ctx context.Context, key string, read S) error {
		return any(store).(deleter).Delete(ctx, key, read)
	}
}
