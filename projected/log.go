package projected

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/pipeline/deepcopy"
)

// ErrBehind means that a view has advanced but still has a backlog, because the work of one call or
// visit is limited. It is the cause of a [Committed] input whose entry is not projected yet. A
// [Sweeper] continues with such a key without backoff.
var ErrBehind = errors.New("projected: the entry is not projected yet")

// LogView is a view of the logs of a store. Pass it to a pipeline, and its PendingKeys to a
// sweeper:
//
//	var write = projected.OnLogs(Entry.Ident, step, replay, retry, statement)
//	sweeper := projected.NewSweeper(write, store, statement.PendingKeys)
//
// A store keeps checkpoints only for registered views. The first projection registers a view, and
// until then a sweeper finds no work for it: call Register at startup if the store may already have
// entries. The view gets those that have not been trimmed. For an entry that was trimmed earlier,
// [Projected] means only that no delivery is pending.
//
// The function of a view gets a deep copy of its rows or state, which it may modify and keep. Only
// map keys and what unexported fields refer to stay shared, and must not be modified.
type LogView[R any, K comparable, ID comparable, L any] struct {
	// Name is the name of the view in the store.
	Name string
	// Register makes the view known to the store. It is idempotent, and safe to call from many
	// processes.
	Register func(env R, ctx context.Context) error
	// Commit is the store's Commit. For a view made by [InTx] it also projects.
	Commit func(env R, ctx context.Context, key K, read, next L) (L, error)
	// Pending reports whether a log has unprojected entries.
	Pending func(log L) bool
	// Project brings the view of a log up to date, page by page, as far as one call may.
	Project func(env R, ctx context.Context, key K, log L) (Projection[ID], error)
	// Find reports the [Status] of an entry of the log.
	Find func(env R, ctx context.Context, key K, log L, id ID) (Status, error)
	// Restore rewrites the rows of entries that were projected and then lost, or the object of a
	// [StateView]. log must have been read for those entries before their rows were looked up. It
	// returns the entries that it has not written. It is for package audit, and nil for [Views].
	Restore func(env R, ctx context.Context, key K, log L, ids []ID) (Projection[ID], error)
	// PendingKeys lists the keys with unprojected entries, except parked ones.
	PendingKeys func(env R, ctx context.Context) iter.Seq2[K, error]
	// Lag returns how far the view is behind, and how many keys are parked.
	Lag func(env R, ctx context.Context) (backends.Lag, error)

	members []string                                                               // the names of the views that [Views] has joined
	parts   []*txPart[R, K, L]                                                     // of those that can join Commit
	strict  func(env R, ctx context.Context, key K, log L) (Projection[ID], error) // Project, in strict order
	_       struct{}
}

// Strict returns v in strict order: an entry that fails, even permanently, holds back the later
// entries of its key, and nothing is skipped or parked. Sweepers retry it until it succeeds or an
// operator calls the Discard of the store, whose Retry ends their backoff. Commits and other keys
// are not affected.
//
// The put of a strict [Tail] must stop at the first row that fails, and return an error for that row
// and all after it. Entries that were skipped before the view became strict are still retried.
//
// Strict panics unless v was made by Tail or [InTx].
func (v LogView[R, K, ID, L]) Strict() LogView[R, K, ID, L] {
	if v.strict == nil {
		panic(fmt.Sprintf("projected: Strict: the view %q was not made by Tail or InTx", v.Name))
	}
	v.Project = v.strict
	return v
}

// copied returns a copy of value for the function of a view.
func copied[T any](value T) T {
	value, _ = deepcopy.Copy(value)
	return value
}

// StateView returns a view with one object per key, derived from the state of its log. name
// identifies it in the store. put writes the object with its version, the number of entries that it
// reflects. Puts may arrive out of order, so if the stored object has a higher version, put must
// keep it and succeed.
//
// StateView panics if name is empty or put is nil.
func StateView[R backends.LogStore[K, S, ID, T], K comparable, S any, ID comparable, T any](
	name string,
	put func(env R, ctx context.Context, key K, state S, version int64) error,
) LogView[R, K, ID, backends.Log[S, ID, T]] {
	if put == nil {
		panic("projected: StateView: put is nil")
	}
	view := logView(name, func(env R, ctx context.Context, key K, log backends.Log[S, ID, T], at *position) (cause, err error) {
		return at.attempt(ctx, func() (cause, err error) {
			if err := put(env, ctx, key, copied(log.State), log.Len); err != nil {
				return err, nil
			}
			return nil, at.save(ctx, backends.Move{Shown: log.Len})
		})
	})
	view.Restore = func(env R, ctx context.Context, key K, log backends.Log[S, ID, T], _ []ID) (Projection[ID], error) {
		return nil, put(env, ctx, key, copied(log.State), log.Len)
	}
	return view
}

// showLog brings a view up to date, and its position with it. cause is why the view still lacks
// entries, and err that this is not known.
type showLog[R any, K comparable, L any] = func(env R, ctx context.Context, key K, log L, at *position) (cause, err error)

// logView makes a view of show.
func logView[R backends.LogStore[K, S, ID, T], K comparable, S any, ID comparable, T any](
	name string, show showLog[R, K, backends.Log[S, ID, T]],
) LogView[R, K, ID, backends.Log[S, ID, T]] {
	if name == "" {
		panic("projected: a view of logs needs a name")
	}
	var noStalls atomic.Bool
	return LogView[R, K, ID, backends.Log[S, ID, T]]{
		Name:     name,
		Register: func(env R, ctx context.Context) error { return env.Register(ctx, name) },
		Commit:   R.Commit,
		Pending: func(log backends.Log[S, ID, T]) bool {
			mark, ok := log.Mark(name)
			return log.Len > 0 && (mark.Behind || !ok)
		},
		Project: func(env R, ctx context.Context, key K, log backends.Log[S, ID, T]) (Projection[ID], error) {
			mark, err := markOf(env, ctx, key, log, name)
			if err != nil || mark.Left == 0 && mark.Shown >= log.Len {
				return nil, err
			}
			own := log.Own()
			at := position{
				Mark: mark, left: map[int64]error{}, length: log.Len, began: time.Now(), noStalls: &noStalls,
				inputs: len(own), backlog: mark.Shown < log.Len-int64(len(log.Added())),
				move: func(ctx context.Context, read backends.Mark, next backends.Move) (backends.Mark, error) {
					return env.Move(ctx, key, read, next)
				},
			}
			if mark.Left > 0 && slices.ContainsFunc(own, func(e backends.At[ID, T]) bool { return e.Pos < mark.Shown }) {
				if _, err := findLeft(env, ctx, key, &at); err != nil {
					return nil, err
				}
			}
			cause, err := show(env, ctx, key, log, &at)
			if err != nil || len(own) == 0 {
				return nil, cmp.Or(err, cause)
			}
			left := Projection[ID]{}
			for _, e := range own {
				if e.Pos >= at.Shown {
					left[e.ID] = cause
				} else if why := at.left[e.Pos]; why != nil {
					left[e.ID] = why
				}
			}
			return left, nil
		},
		Find: func(env R, ctx context.Context, key K, log backends.Log[S, ID, T], id ID) (Status, error) {
			at, ok := log.Find(id)
			if !ok {
				return Unknown, nil
			}
			mark, _ := log.Mark(name)
			if at.Pos >= mark.Shown {
				return Committed, nil
			}
			if mark.Left > 0 {
				left, err := env.Left(ctx, key, name)
				if err != nil || slices.ContainsFunc(left, func(l backends.Left) bool { return l.Pos == at.Pos }) {
					return Committed, err
				}
			}
			return Projected, nil
		},
		PendingKeys: func(env R, ctx context.Context) iter.Seq2[K, error] {
			noteListing(ctx, name)
			return env.Behind(ctx, name)
		},
		Lag: func(env R, ctx context.Context) (backends.Lag, error) { return env.Lag(ctx, name) },
	}
}

// keyRegistrar is a store that can register a view for one key. Its Behind covers the other keys.
type keyRegistrar[K comparable] interface {
	RegisterKey(ctx context.Context, key K, view string) error
}

// markOf returns the mark of a view. If the log was read without it, the store gets to know the
// view.
func markOf[K comparable, S any, ID comparable, T any](
	env backends.LogStore[K, S, ID, T], ctx context.Context, key K, log backends.Log[S, ID, T], view string,
) (backends.Mark, error) {
	if mark, ok := log.Mark(view); ok {
		return mark, nil
	}
	if store, ok := env.(keyRegistrar[K]); ok {
		if err := store.RegisterKey(ctx, key, view); err != nil {
			return backends.Mark{}, err
		}
		log, err := env.Read(ctx, key)
		if mark, ok := log.Mark(view); ok || err != nil {
			return mark, err
		}
		// A wrapper that maps keys or views may have inherited RegisterKey from the store it embeds.
	}
	if err := env.Register(ctx, view); err != nil {
		return backends.Mark{}, err
	}
	log, err := env.Read(ctx, key)
	mark, ok := log.Mark(view)
	if err == nil && !ok {
		err = fmt.Errorf("projected: the store has registered the view %q, but has no checkpoint for it%s", view, failure.Key(key, nil))
	}
	return mark, err
}

// Views joins views of the same logs into one that is up to date when all of them are. Each
// advances independently, in the order given, and one that fails blocks no other. A cause names its
// view. If the first was made by [InTx], all such views with its transaction type share the
// transaction of a commit; if one fails there, each gets its own. Views panics without views, and
// if two have the same name, because they would share one checkpoint.
//
// If callers need not wait for a view, omit it here and give it its own sweeper.
func Views[R any, K comparable, ID comparable, L any](views ...LogView[R, K, ID, L]) LogView[R, K, ID, L] {
	if len(views) == 0 {
		panic("projected: Views: there are no views")
	}
	all := distinctNames(views)
	parts, commit := joinCommits(views)
	return LogView[R, K, ID, L]{
		Name:    strings.Join(all, ", "),
		members: all,
		parts:   parts,
		Register: func(env R, ctx context.Context) error {
			for _, v := range views {
				if err := v.Register(env, ctx); err != nil {
					return fmt.Errorf("view %q: %w", v.Name, err)
				}
			}
			return nil
		},
		Commit: commit,
		Pending: func(log L) bool {
			return slices.ContainsFunc(views, func(v LogView[R, K, ID, L]) bool { return v.Pending(log) })
		},
		Project: func(env R, ctx context.Context, key K, log L) (Projection[ID], error) {
			left := Projection[ID]{}
			var failed, behind error
			for i, v := range views {
				if !v.Pending(log) {
					continue
				}
				of, err := v.projectAlone(env, ctx, key, log, len(views)-i)
				switch {
				case errors.Is(err, ErrBehind):
					behind = fmt.Errorf("view %q: %w", v.Name, err)
				case err != nil:
					failed = errors.Join(failed, fmt.Errorf("view %q: %w", v.Name, err))
				}
				for id, cause := range of {
					left[id] = errors.Join(left[id], fmt.Errorf("view %q: %w", v.Name, cause))
				}
			}
			// A view that only needs more visits must not hide one that fails, which backs off.
			if err := cmp.Or(failed, behind); err != nil {
				return nil, err
			}
			return left, nil
		},
		Find: func(env R, ctx context.Context, key K, log L, id ID) (Status, error) {
			for _, v := range views {
				if status, err := v.Find(env, ctx, key, log, id); status != Projected || err != nil {
					return status, err
				}
			}
			return Projected, nil
		},
		PendingKeys: func(env R, ctx context.Context) iter.Seq2[K, error] {
			return func(yield func(K, error) bool) {
				for _, v := range views {
					for key, err := range v.PendingKeys(env, ctx) {
						if !yield(key, err) {
							return
						}
					}
				}
			}
		},
		Lag: func(env R, ctx context.Context) (all backends.Lag, err error) {
			for _, v := range views {
				lag, failed := v.Lag(env, ctx)
				all.Pending, all.Age, all.Parked = all.Pending+lag.Pending, max(all.Age, lag.Age), all.Parked+lag.Parked
				all.Entries += lag.Entries
				err = errors.Join(err, failed)
			}
			return all, err
		},
	}
}

// distinctNames returns the names of views, nested ones included. It panics if one occurs twice.
func distinctNames[R any, K comparable, ID comparable, L any](views []LogView[R, K, ID, L]) (all []string) {
	for _, v := range views {
		if all = append(all, v.members...); v.members == nil {
			all = append(all, v.Name)
		}
	}
	for i, name := range all {
		if name != "" && slices.Contains(all[:i], name) {
			panic(fmt.Sprintf("projected: Views: two views are named %q", name))
		}
	}
	return all
}

// projectAlone is Project of the first of so many views that share the time of ctx: one that hangs
// leaves the others theirs. If it panics, that is its error.
func (v LogView[R, K, ID, L]) projectAlone(env R, ctx context.Context, key K, log L, sharing int) (left Projection[ID], err error) {
	defer failure.Recover(&err)
	if deadline, ok := ctx.Deadline(); ok {
		share := time.Until(deadline) / time.Duration(sharing)
		within, cancel := context.WithTimeout(ctx, share)
		defer cancel()
		ctx = within
	}
	return v.Project(env, ctx, key, log)
}
