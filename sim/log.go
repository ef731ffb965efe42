package sim

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim/internal/kit"
)

// LogKit is the [Kit] of a store that keeps logs: see [ForLogStore].
type LogKit[R any] = Kit[R, *backends.Error, string, string, string, NameLog, int]

// NameLog is the record of a [LogKit]: a log whose entries are names, together with the IDs of all its
// entries, which the Kit compares.
type NameLog struct {
	backends.Log[int, string, string]
	all []string
}

// ForLogStore returns the Kit of a store that implements [backends.LogStore]. It sets every required field,
// and Delete if the store has that method.
//
// The Kit brings its own step. An entry is a string, called a name, which is also its ID, and the state is
// the number of entries. The Kit registers a view named "kit". That view writes nothing: it counts as having
// the entries below its checkpoint, except those that are recorded as skipped.
//
// At the end the Kit registers a second view, "kit-late". It then checks the stored state, Register, Lag and
// duplicate IDs, and also Keys, Trim and Drop if the store has them.
//
// For an engine of package durable, also run [github.com/goferry/goferry/backends/durable/enginetest].
func ForLogStore[R backends.LogStore[string, int, string, string]](open func(t *testing.T) R) *LogKit[R] {
	view := projected.Tail("kit", func(_ R, _ context.Context, _ string, rows []backends.At[string, string]) []error {
		return make([]error, len(rows))
	})
	k := ForLogView(open, view, func(store R, ctx context.Context, key string) ([]string, error) {
		log, err := store.Read(ctx, key)
		if err != nil {
			return nil, err
		}
		mark, _ := log.Mark(view.Name)
		shown, err := names(store, ctx, key, mark.Shown)
		if err != nil || mark.Left == 0 {
			return shown, err
		}
		left, err := store.Left(ctx, key, view.Name)
		for _, l := range slices.Backward(left) {
			if l.Pos < mark.Shown { // Others may have gone on meanwhile.
				shown = slices.Delete(shown, int(l.Pos), int(l.Pos)+1)
			}
		}
		return shown, err
	})
	k.logContract = testLogContract[R]
	if remove := deleteOf[R, backends.Log[int, string, string]](); remove != nil {
		k.Delete = func(store R, ctx context.Context, key string, read NameLog) error {
			return remove(store, ctx, key, read.Log)
		}
	}
	// The process of Child goes on with the Project of the view: it may be killed between two
	// moves.
	k.projections[0].set = func(s *kit.Subject[R, *backends.Error, string, string, string, NameLog, int]) {
		s.Project = func(store R, ctx context.Context, key string, log NameLog) (projected.Projection[string], error) {
			mark, _ := log.Mark(view.Name)
			return nil, leaveAndShow(store, ctx, key, mark, log.Len)
		}
	}
	return k
}

// ForLogView is like [ForLogStore], but tests a view of yours. shown returns the names that the view has for
// a key.
//
// The Kit inspects the store between a commit and its projection, so the two must be separate. If the view
// comes from [projected.InTx], set its field Commit to the store's method Commit. Leave that field as it is
// in a [Child] process.
func ForLogView[R backends.LogStore[string, int, string, string]](
	open func(t *testing.T) R,
	view projected.LogView[R, string, string, backends.Log[int, string, string]],
	shown func(store R, ctx context.Context, key string) ([]string, error),
) *LogKit[R] {
	itself := func(name string) string { return name }
	step := backends.LogStep(itself,
		func(n int, name string, pos int64) (int, string, int, bool) { return n + 1, name, int(pos), true },
		func(at backends.At[string, string]) int { return int(at.Pos) })
	write := fold.New[*backends.Error](itself,
		func(store R, ctx context.Context, key string) (NameLog, error) {
			return withNames(store, ctx, key)(store.Read(ctx, key))
		},
		func(log NameLog, name string) (NameLog, int, bool) {
			next, place, changed := step(log.Log, name)
			if !changed {
				return log, place, false
			}
			return NameLog{next, append(log.all[:len(log.all):len(log.all)], name)}, place, true
		},
		func(store R, ctx context.Context, key string, read, next NameLog) (NameLog, error) {
			log, err := view.Commit(store, ctx, key, read.Log, next.Log)
			return NameLog{log, next.all}, err
		},
		schedule.Recurs(20),
	).For(func(store R, ctx context.Context, key string, ids []string) (NameLog, error) {
		return withNames(store, ctx, key)(store.ReadFor(ctx, key, ids))
	})
	k := ForProjected(projected.New(write,
		func(log NameLog) bool { return view.Pending(log.Log) },
		func(store R, ctx context.Context, key string, log NameLog) (projected.Projection[string], error) {
			return view.Project(store, ctx, key, log.Log)
		}))
	// The process of Child reads no names, so that its calls cost what their batches cost.
	k.write.Fold.ReadFor = func(store R, ctx context.Context, key string, ids []string) (NameLog, error) {
		log, err := store.ReadFor(ctx, key, ids)
		return NameLog{Log: log}, err
	}
	k.subject.OwnMarks = true
	k.subject.Checkpoint = projectedEntries
	fillInNames(k, open, view.PendingKeys)
	if open != nil {
		k.Open = func(t *testing.T) R {
			store := open(t)
			must(t, view.Register(store, t.Context()))
			return store
		}
	}
	k.Log = func(log NameLog) []string { return log.all }
	k.View = shown
	return k
}

// projectedEntries returns how many entries the checkpoints of log record as projected. It adds up
// all checkpoints, because a view made by [projected.Views] has several.
func projectedEntries(log NameLog) int64 {
	var count int64
	for _, mark := range log.Marks {
		count += mark.Shown - int64(mark.Left)
	}
	return count
}

// leaveAndShow moves a mark to the end of its log. Of the entries that the view lacks, it leaves
// out every other one first, and then shows those too, with what a projection before may have left.
func leaveAndShow[R backends.LogStore[string, int, string, string]](store R, ctx context.Context, key string, mark backends.Mark, length int64) error {
	next := backends.Move{Shown: length}
	for pos := mark.Shown; pos < length; pos += 2 {
		next.Left = append(next.Left, backends.Left{Pos: pos, Refusal: backends.Refusal{Since: time.Now(), Tries: 1, Cause: "every other"}})
	}
	mark, err := store.Move(ctx, key, mark, next)
	if err != nil {
		return err
	}
	left, err := store.Left(ctx, key, mark.View)
	if err != nil {
		return err
	}
	next = backends.Move{Shown: length}
	for _, l := range left {
		next.Done = append(next.Done, l.Pos)
	}
	_, err = store.Move(ctx, key, mark, next)
	return err
}

func withNames[R backends.LogStore[string, int, string, string]](store R, ctx context.Context, key string) func(backends.Log[int, string, string], error) (NameLog, error) {
	return func(log backends.Log[int, string, string], err error) (NameLog, error) {
		if err != nil {
			return NameLog{}, err
		}
		if log.Len == 0 { // An error of Entries would hide that the read has taken its own for an absent key.
			return NameLog{Log: log}, nil
		}
		all, err := names(store, ctx, key, log.Len)
		return NameLog{log, all}, err
	}
}

func names[R backends.LogStore[string, int, string, string]](store R, ctx context.Context, key string, until int64) (all []string, err error) {
	for at, err := range store.Entries(ctx, key, 0, until) {
		if err != nil {
			return nil, err
		}
		if at.Pos != int64(len(all)) {
			return nil, fmt.Errorf("sim: the entry %q is at %d, after %d entries", at.ID, at.Pos, len(all))
		}
		all = append(all, at.ID)
	}
	return all, nil
}
