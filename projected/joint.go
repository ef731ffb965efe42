package projected

import (
	"context"
	"reflect"
	"slices"

	"github.com/goferry/goferry/backends"
)

// txPart is what a view made by [InTx] needs in order to run in the transaction of a commit. The parts of several
// views can share one transaction.
type txPart[R any, K comparable, L any] struct {
	name   string       // the name of the view
	txType reflect.Type // the type of transaction that the view's function takes

	// write projects, in args.Tx, the entries that the commit appends: those that the log next has beyond the log read.
	write func(env R, ctx context.Context, args backends.TxArgs, key K, read, next L) error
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
func commitWithViews[R TxStore[K, S, ID, T], K comparable, S any, ID comparable, T any](
	own []*txPart[R, K, backends.Log[S, ID, T]], env R, ctx context.Context, key K, read, next backends.Log[S, ID, T],
) (backends.Log[S, ID, T], error) {
	parts := eligibleParts(ctx, own, read)
	if _, err := next.AddedTo(read); err != nil || len(parts) == 0 {
		return env.Commit(ctx, key, read, next) // The store itself rejects an invalid commit.
	}

	views := make([]backends.TxView, len(parts))
	for i, part := range parts {
		write := func(ctx context.Context, args backends.TxArgs) error {
			return part.write(env, ctx, args, key, read, next)
		}
		views[i] = backends.TxView{Name: part.name, TxType: part.txType, Write: write}
	}

	log, err := env.CommitWith(ctx, key, read, next, views)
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
