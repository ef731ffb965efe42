package projected

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
)

// ErrParked means that a sweeper has given up on a record, or on an entry of a log, and that sweepers no longer
// retry it: see [Park]. The sweeper's OnVisit gets ErrParked once, after the visit that has given up.
var ErrParked = failure.New("projected: the key is parked: fix the view, then unpark it")

// Park says when a [Sweeper] gives up on a projection that can never succeed.
//
// Suppose that one account's name is too long for the index. Sweepers retry that record for ever.
// Worse, a store's Lag reports the age of the oldest pending record, so the alert of [Health] never
// ends, and hides any other trouble. With this setting, a sweeper parks the record once five visits
// have failed and the first failure is an hour old:
//
//	sweeper.Park = projected.Park{Tries: 5, Age: time.Hour}
//
// A parked record is like a message in a dead-letter queue. It stays pending, and the store keeps the
// reason. But sweepers leave the record alone, and it does not count towards the view's lag.
// [backends.Lag].Parked has the number of parked records. Alert on that number too. When you have fixed
// the cause, call the store's Unpark.
//
// A new commit to a parked record unparks it too. The record keeps its count of failures, so the next
// failed visit parks it again. A successful projection resets the count.
//
// A pipeline that stores records parks a record as a whole, and only if you have prepared the pipeline with
// [ProjectedWrite.Parking]. A pipeline on logs parks single entries, and only entries that the view has skipped:
// see [Tail]. An entry that blocks the later entries of its key is never parked, and a [StateView] parks nothing.
//
// The zero Park never parks.
type Park struct {
	// Tries is how many visits of sweepers must fail before a record is parked, counted over all processes.
	// Failures in the key's batches do not count, because a busy key would otherwise use up its tries in seconds.
	// In a log, the failure that made the view skip an entry counts as that entry's first try. Set a small number,
	// such as 5.
	//
	// Default 0: Age alone decides.
	Tries int

	// Age is how much time must pass after the first failure before a record is parked. Set it to the time that you
	// need to fix a view, such as an hour. A fix within that time takes effect without a call of the store's
	// Unpark.
	//
	// Default 0: Tries alone decides.
	Age time.Duration

	// Counts decides which failures count towards parking. Set it if your function that projects a record returns
	// errors which do not say whether they are permanent. Return false for the errors of an outage, because an
	// outage would otherwise park every pending key.
	//
	// A conflict with another write never counts, and neither does the end of the context. If several
	// rows of a record have failed, the visit counts only if each of their errors counts.
	//
	// Default [failure.IsPermanent].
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

// Parking returns a copy of w that can park records: see [Park]. A sweeper stores the number of failures in the
// record, so that all processes share the count. Parking takes three functions for that:
//
//   - The first returns what a record holds about its failures, as a [backends.Refusal].
//   - The second stores a new Refusal in the record.
//   - The third asks the store how many records are parked.
//
// [backends.Parker] describes the last two. The bundled stores have both as methods:
//
//	write = write.Parking(backends.Record[Account].Refusal, Store.Refuse, Store.Lag)
//
// Once a record has a stored failure, each of its batches tries the projection only once, so that
// callers do not wait for hopeless retries.
//
// A pipeline made by [OnLogs] can park without this method. Parking panics if a function is nil, and
// names it.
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
