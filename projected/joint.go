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

// txPart is the part that a view made by [InTx] plays in the transaction of a commit. Several parts can share
// one transaction.
type txPart[R any, K comparable, L any] struct {
	name   string       // the name of the view
	txType reflect.Type // the type of transaction that the view's function takes

	// write projects, in tx, the entries that next adds to read.
	write func(env R, ctx context.Context, tx any, key K, read, next L) error
}

// partsKey is the context key under which [Views] passes the parts of all its members to the Commit function
// of the first member.
type partsKey struct{}

// joinCommits returns the parts and the Commit function for the view that joins views. It commits through
// the first view. If that view is transactional, the parts of the others join its transaction.
func joinCommits[R any, K comparable, ID comparable, L any](
	views []LogView[R, K, ID, L],
) ([]*txPart[R, K, L], func(R, context.Context, K, L, L) (L, error)) {
	var parts []*txPart[R, K, L]
	for _, v := range views {
		parts = append(parts, v.parts...)
	}

	commit := views[0].Commit
	if len(views[0].parts) == 0 || len(parts) == 1 {
		return views[0].parts, commit
	}

	boxedParts := any(parts) // Converted once, so that commits do not allocate for it.
	return parts, func(env R, ctx context.Context, key K, read, next L) (L, error) {
		// If these views are nested in another call of Views, that has already passed a longer list.
		outerParts, _ := ctx.Value(partsKey{}).([]*txPart[R, K, L])
		if !slices.Contains(outerParts, parts[0]) {
			ctx = context.WithValue(ctx, partsKey{}, boxedParts)
		}
		return commit(env, ctx, key, read, next)
	}
}

// commitWithViews implements Commit for a view made by [InTx], whose part is the only element of own. The
// transaction runs that view and the views joined with it, as far as they can take part. If one of them fails,
// the entries are committed without any view, and each view is projected separately afterwards.
func commitWithViews[Tx any, R TxStore[K, S, ID, T], K comparable, S any, ID comparable, T any](
	own []*txPart[R, K, backends.Log[S, ID, T]], env R, ctx context.Context, key K, read, next backends.Log[S, ID, T],
) (backends.Log[S, ID, T], error) {
	parts := eligibleParts(ctx, own, read)
	if _, err := next.AddedTo(read); err != nil || len(parts) == 0 {
		return env.Commit(ctx, key, read, next) // The store itself rejects an invalid commit.
	}

	// CommitWith takes one view. The others are named in a hint, and the engine sets running to the index of
	// the part that it wants written.
	txCtx := callctx.WithTx[Tx](ctx)
	running := new(atomic.Int32)
	if len(parts) > 1 {
		hints := hint.Of(ctx)
		hints.Running = running
		hints.Views = make([]string, len(parts)-1)
		for i, part := range parts[1:] {
			hints.Views[i] = part.name
		}
		txCtx = hint.With(txCtx, hints)
	}

	log, err := env.CommitWith(txCtx, key, read, next, parts[0].name, func(ctx context.Context, tx any) error {
		return parts[running.Load()].write(env, ctx, tx, key, read, next)
	})
	if isRefused(err) {
		return env.Commit(ctx, key, read, next)
	}
	return log, err
}

// eligibleParts returns the parts that can run in the transaction that commits to read. Among own and the parts
// joined with it, those are the ones whose view is up to date and takes the same type of transaction as own.
func eligibleParts[R any, K comparable, S any, ID comparable, T any](
	ctx context.Context, own []*txPart[R, K, backends.Log[S, ID, T]], read backends.Log[S, ID, T],
) []*txPart[R, K, backends.Log[S, ID, T]] {
	type part = *txPart[R, K, backends.Log[S, ID, T]]

	// A list that does not begin with this view was meant for another pipeline.
	parts, _ := ctx.Value(partsKey{}).([]part)
	if len(parts) == 0 || parts[0] != own[0] {
		parts = own
	}

	ineligible := func(p part) bool {
		mark, _ := read.Mark(p.name)
		return p.txType != own[0].txType || mark.Shown != read.Len
	}
	if !slices.ContainsFunc(parts, ineligible) {
		return parts // The usual case needs no copy.
	}
	return slices.DeleteFunc(slices.Clone(parts), ineligible)
}
