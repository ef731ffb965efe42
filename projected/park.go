package projected

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
)

// ErrParked is in the error of the visit with which a sweeper gives up a key, or an entry that a
// view has left out: see [Park].
var ErrParked = failure.New("projected: the view was given up, until somebody mends it and unparks the key")

// Park says when a [Sweeper] gives up what can never be shown. It has to be refused at least Tries
// times, the first time at least Age ago. The zero Park never gives up.
//
// What is given up is parked: it stays pending, and no sweeper tries it again. The store keeps the
// reason. People mend it, and have it tried again by the Unpark of the store. A record is also tried
// again after its next commit, and its refusals go on from where they were. Whatever is shown in the
// end is not remembered as refused.
//
// A record is parked as a whole, and of a log each entry that a view has left out: see [Tail]. An
// entry that has not been left out, and a [StateView], are tried for ever.
type Park struct {
	// Tries is how many visits have to be refused. Calls do not count.
	Tries int
	// Age is how long ago the first of them was.
	Age time.Duration
	// Counts reports whether a failure of a projection is a refusal. The default is
	// [failure.IsPermanent], so that an outage parks nothing. Lost races and the end of the context
	// never count. If a visit leaves several entries of a record pending, all of their causes have
	// to count.
	Counts func(error) bool

	_ struct{}
}

// isOn reports whether p ever gives up.
func (p Park) isOn() bool { return p.Tries > 0 || p.Age > 0 }

// counts reports whether a visit with this failure is a refusal.
func (p Park) counts(ctx context.Context, err error) bool {
	return err != nil && ctx.Err() == nil && !failure.IsConflict(err) && !errors.Is(err, ErrBehind) && p.Counts(err)
}

// refused returns r after one more refusal, parked if that has used up the budget.
func (p Park) refused(ctx context.Context, r backends.Refusal, err error) backends.Refusal {
	r = refusedAgain(r, err)
	r.Parked = p.isOn() && p.counts(ctx, err) && r.Tries >= p.Tries && time.Since(r.Since) >= p.Age
	return r
}

// refusedAgain returns r after one more refusal.
func refusedAgain(r backends.Refusal, err error) backends.Refusal {
	if r.Since.IsZero() {
		r.Since = time.Now()
	}
	r.Cause = causeText(err)
	r.Tries++
	return r
}

func parkOf(ctx context.Context) Park { return sweepingOf(ctx).park }

// parking is how a pipeline parks what it writes. Only lag is set for logs, whose views do the rest.
type parking[R any, K comparable, S any] struct {
	refusal func(record S) backends.Refusal
	refuse  func(env R, ctx context.Context, key K, record S, next backends.Refusal) error
	lag     func(env R, ctx context.Context) (backends.Lag, error)
}

// Parking returns w for a store that keeps refusals: see [backends.Parker]. It needs them for the
// Park of a [Sweeper], and for its calls, which try the projection of a record that was refused
// before only once. refusal returns what the store has read of them:
//
//	write.Parking(backends.Record[Account].Refusal, Store.Refuse, Store.Lag)
//
// A pipeline made by [OnLogs] needs none of this. Parking panics if a function is nil, and names it.
func (w ProjectedWrite[R, E, K, I, ID, S, O]) Parking(
	refusal func(record S) backends.Refusal,
	refuse func(env R, ctx context.Context, key K, record S, next backends.Refusal) error,
	lag func(env R, ctx context.Context) (backends.Lag, error),
) ProjectedWrite[R, E, K, I, ID, S, O] {
	switch {
	case refusal == nil:
		panic("projected: ProjectedWrite.Parking: refusal is nil")
	case refuse == nil:
		panic("projected: ProjectedWrite.Parking: refuse is nil")
	case lag == nil:
		panic("projected: ProjectedWrite.Parking: lag is nil")
	}
	w.parking = parking[R, K, S]{refusal, refuse, lag}
	return w
}

// wasRefused reports whether the view of record was refused before. It was not if the function of
// the user panics, because after the commit nothing may fail the call.
func (b *bound[R, E, K, I, ID, S, O]) wasRefused(record *S) (refused bool) {
	var err error
	defer failure.Recover(&err)
	return b.w.parking.refusal != nil && b.w.parking.refusal(*record).Tries > 0
}

// counted returns the error of a visit that has left entries of record pending, or failed with err.
// If it was a refusal, it is counted in the store.
func (b *bound[R, E, K, I, ID, S, O]) counted(ctx context.Context, key K, record *S, left Projection[ID], err error) error {
	park := parkOf(ctx)
	if !park.isOn() || b.w.parking.refuse == nil {
		return err
	}
	cause := err
	for _, why := range left {
		if !park.counts(ctx, why) {
			return err
		}
		if cause == nil || why.Error() < cause.Error() { // Any will do, but always the same.
			cause = why
		}
	}
	if !park.counts(ctx, cause) {
		return err
	}
	next := park.refused(ctx, b.w.parking.refusal(*record), cause)
	switch failed := b.w.parking.refuse(b.env, ctx, key, *record, next); {
	case failure.IsConflict(failed): // Another write came first, and its view may not be refused.
		return err
	case failed != nil:
		return errors.Join(err, failed)
	case next.Parked:
		return fmt.Errorf("%w: refused %d times since %s: %w", ErrParked, next.Tries, next.Since.Format(time.DateTime), cause)
	}
	return err
}
