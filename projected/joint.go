package projected

import (
	"context"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/pipeline/callctx"
	"github.com/goferry/goferry/internal/stable/hint"
)

// txPart is what a view made by [InTx] does in the transaction of a commit.
type txPart[R any, K comparable, L any] struct {
	name string
	tx   reflect.Type
	// write shows the entries that next adds to read.
	write func(env R, ctx context.Context, tx any, key K, read, next L) error
}

// partsKey is the context key under which [Views] passes the parts of its members to the Commit of the first.
type partsKey struct{}

// joinCommits returns the parts of views, and the Commit of the first, which the others join.
func joinCommits[R any, K comparable, ID comparable, L any](views []LogView[R, K, ID, L]) ([]*txPart[R, K, L], func(R, context.Context, K, L, L) (L, error)) {
	var parts []*txPart[R, K, L]
	for _, v := range views {
		parts = append(parts, v.parts...)
	}
	commit, passed := views[0].Commit, any(parts)
	if len(views[0].parts) == 0 || len(parts) == 1 {
		return views[0].parts, commit
	}
	return parts, func(env R, ctx context.Context, key K, read, next L) (L, error) {
		if all, _ := ctx.Value(partsKey{}).([]*txPart[R, K, L]); !slices.Contains(all, parts[0]) { // Or an outer Views has passed more.
			ctx = context.WithValue(ctx, partsKey{}, passed)
		}
		return commit(env, ctx, key, read, next)
	}
}

// commitWithViews is the Commit of the view whose only part is in own. The transaction also runs the views
// that were joined with it, if they are up to date and take the same type. If one fails, the entries are
// committed without any, and each view is then projected by itself.
func commitWithViews[Tx any, R TxStore[K, S, ID, T], K comparable, S any, ID comparable, T any](
	own []*txPart[R, K, backends.Log[S, ID, T]], env R, ctx context.Context, key K, read, next backends.Log[S, ID, T],
) (backends.Log[S, ID, T], error) {
	type part = *txPart[R, K, backends.Log[S, ID, T]]
	all, _ := ctx.Value(partsKey{}).([]part)
	if len(all) == 0 || all[0] != own[0] {
		all = own
	}
	current, cannotJoin := all, func(p part) bool {
		mark, _ := read.Mark(p.name)
		return p.tx != own[0].tx || mark.Shown != read.Len
	}
	if slices.ContainsFunc(all, cannotJoin) {
		current = slices.DeleteFunc(slices.Clone(all), cannotJoin)
	}
	if _, err := next.AddedTo(read); err == nil && len(current) > 0 {
		joint, running := callctx.WithTx[Tx](ctx), new(atomic.Int32)
		if len(current) > 1 {
			hints := hint.Of(ctx)
			hints.Views, hints.Running = make([]string, len(current)-1), running
			for i, p := range current[1:] {
				hints.Views[i] = p.name
			}
			joint = hint.With(joint, hints)
		}
		log, err := env.CommitWith(joint, key, read, next, current[0].name, func(ctx context.Context, tx any) error {
			return current[running.Load()].write(env, ctx, tx, key, read, next)
		})
		if !isRefused(err) {
			return log, err
		}
	}
	return env.Commit(ctx, key, read, next)
}
