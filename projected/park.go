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

// enabled reports whether p ever parks anything.
func (p Park) enabled() bool { return p.Tries > 0 || p.Age > 0 }

// counts reports whether a visit that failed with err counts towards parking.
func (p Park) counts(ctx context.Context, err error) bool {
	if err == nil || ctx.Err() != nil {
		return false
	}
	// A conflict with another write and the limit on the work of one visit (ErrBehind) say nothing about the view.
	if failure.IsConflict(err) || errors.Is(err, ErrBehind) {
		return false
	}
	return p.Counts(err)
}

// afterFailure returns the failure history r with err added. It marks the result as parked if err counts towards
// parking and the history has reached both p.Tries and p.Age.
func (p Park) afterFailure(ctx context.Context, r backends.Refusal, err error) backends.Refusal {
	r = addFailure(r, err)
	mayPark := p.enabled() && p.counts(ctx, err)
	r.Parked = mayPark && r.Tries >= p.Tries && time.Since(r.Since) >= p.Age
	return r
}

// addFailure returns the failure history r with err added as its latest failure.
func addFailure(r backends.Refusal, err error) backends.Refusal {
	if r.Since.IsZero() {
		r.Since = time.Now()
	}
	r.Cause = causeText(err)
	r.Tries++
	return r
}

// parking has the functions of the store that are needed to park a key, which is to stop retrying it: see [Park]. For
// logs only the field lag is set, because the views of logs record their failures themselves.
type parking[R any, K comparable, S any] struct {
	// refusal returns the failure history that is stored in a record.
	refusal func(record S) backends.Refusal
	// refuse replaces that history, if the store still holds record.
	refuse func(env R, ctx context.Context, key K, record S, next backends.Refusal) error
	// lag counts the parked keys, among other things.
	lag func(env R, ctx context.Context) (backends.Lag, error)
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

	w.parking = parking[R, K, S]{refusal: refusal, refuse: refuse, lag: lag}
	return w
}

// hasStoredFailure reports whether a sweeper has recorded a failed projection in record. If the user's function
// panics it returns false, because nothing may fail a [Provided.Call] after its commit.
func (b *bound[R, E, K, I, ID, S, O]) hasStoredFailure(record *S) bool {
	var ignored error
	defer failure.Recover(&ignored)

	return b.w.parking.refusal != nil && b.w.parking.refusal(*record).Tries > 0
}

// countFailure takes the results of a visit's projection, and stores the failure in the record if it counts towards
// parking: see [Park]. It returns the error of the visit. That error wraps [ErrParked] if this failure has parked the
// record.
func (b *bound[R, E, K, I, ID, S, O]) countFailure(
	ctx context.Context, key K, record *S, pending Projection[ID], projectErr error,
) error {
	park := sweepValuesOf(ctx).park
	if !park.enabled() || b.w.parking.refuse == nil {
		return projectErr
	}

	cause := projectErr
	for _, entryCause := range pending {
		if !park.counts(ctx, entryCause) {
			return projectErr
		}
		// Any cause will do, but the choice must not depend on the order of the map.
		if cause == nil || entryCause.Error() < cause.Error() {
			cause = entryCause
		}
	}
	if !park.counts(ctx, cause) {
		return projectErr
	}

	history := park.afterFailure(ctx, b.w.parking.refusal(*record), cause)
	writeErr := b.w.parking.refuse(b.env, ctx, key, *record, history)
	switch {
	case failure.IsConflict(writeErr): // The record has changed, and its new version may not fail.
		return projectErr
	case writeErr != nil:
		return errors.Join(projectErr, writeErr)
	case history.Parked:
		return fmt.Errorf("%w: failed %d times since %s: %w", ErrParked, history.Tries, history.Since.Format(time.DateTime), cause)
	}
	return projectErr
}
