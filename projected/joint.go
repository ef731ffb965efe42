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

// txPart is what a view made by [InTx] needs in order to run in the transaction of a commit. The parts of several
// views can share one transaction.
type txPart[R any, K comparable, L any] struct {
	name   string       // the name of the view
	txType reflect.Type // the type of transaction that the view's function takes

	// write projects, in tx, the entries that the commit appends: those that the log next has beyond the log read.
	write func(env R, ctx context.Context, tx any, key K, read, next L) error
}

// partsKey is the context key under which a view made by [Views] passes the [txPart] values of all the joined views
// to the Commit function of the first of them.
type partsKey struct{}

// joinCommits returns the [txPart] values and the Commit function for the result of [Views]. The function calls the
// Commit of views[0]. If that view is transactional, the other transactional views join its transaction.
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
		// If this result of Views is itself joined by an outer Views, ctx already has the outer list of parts. That
		// list includes these parts, and must be kept.
		outerParts, _ := ctx.Value(partsKey{}).([]*txPart[R, K, L])
		if !slices.Contains(outerParts, parts[0]) {
			ctx = context.WithValue(ctx, partsKey{}, boxedParts)
		}
		return commit(env, ctx, key, read, next)
	}
}

// commitWithViews implements Commit for a view made by [InTx]. The parameter own has one element, the [txPart] of
// that view. The transaction runs that view and the views that [Views] has joined with it, as far as eligibleParts
// admits them. If one of them fails, the entries are committed without any view, and each view is projected
// separately afterwards.
func commitWithViews[Tx any, R TxStore[K, S, ID, T], K comparable, S any, ID comparable, T any](
	own []*txPart[R, K, backends.Log[S, ID, T]], env R, ctx context.Context, key K, read, next backends.Log[S, ID, T],
) (backends.Log[S, ID, T], error) {
	parts := eligibleParts(ctx, own, read)
	if _, err := next.AddedTo(read); err != nil || len(parts) == 0 {
		return env.Commit(ctx, key, read, next) // The store itself rejects an invalid commit.
	}

	// CommitWith takes one view and one write function, so the other views are named in a hint in the context. The
	// engine calls the function once for each view that it wants written, and first stores the index of that view in
	// the variable running.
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

// eligibleParts returns the parts that can run in the transaction of a commit. The candidates are own[0] and the
// parts that [Views] has joined with it. A candidate is eligible if it takes the same type of transaction as own[0],
// and if its view is up to date with the parameter read, the log before the commit.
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
