package projected

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
)

// ErrParked is wrapped by the error of the visit in which a sweeper parks a key or a skipped entry:
// see [Park].
var ErrParked = failure.New("projected: the key is parked: fix the view, then unpark it")

// Park says when a [Sweeper] stops retrying a projection that fails permanently: after at least
// Tries failures, the first at least Age ago. The zero Park never parks.
//
// Parked (dead-lettered) work stays pending, and the store keeps the reason. Fix the cause, then
// call the store's Unpark. A record is also retried after its next commit, and its failure count
// continues. A successful projection clears the failures.
//
// A record is parked as a whole; in a log, each skipped entry is parked: see [Tail]. A blocking
// entry and a [StateView] are retried indefinitely.
type Park struct {
	// Tries is how many visits must fail. Calls do not count.
	Tries int
	// Age is how long ago the first of them must be.
	Age time.Duration
	// Counts reports whether a projection's failure counts towards parking. The default is
	// [failure.IsPermanent], so that an outage parks nothing. Lost races and cancellation never
	// count. If a visit leaves several entries of a record pending, all of their causes must count.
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

// Parking returns w for a store that records permanent failures: see [backends.Parker]. The Park of
// a [Sweeper] requires it, and calls then try a previously failed projection only once. refusal
// returns a record's stored failures:
//
//	write.Parking(backends.Record[Account].Refusal, Store.Refuse, Store.Lag)
//
// A pipeline made by [OnLogs] needs none of this. Parking panics if a function is nil, and names
// it.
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
		return fmt.Errorf("%w: failed %d times since %s: %w", ErrParked, next.Tries, next.Since.Format(time.DateTime), cause)
	}
	return err
}
