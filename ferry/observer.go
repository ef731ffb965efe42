package ferry

import (
	"context"
	"errors"
	"time"

	"github.com/goferry/goferry/failure"
)

// Observer has functions that a ferry calls when something happens. Each may be nil, and is called
// concurrently. The ferry holds no lock meanwhile, but the batch or the caller in question waits,
// so they should be quick. A panic of one is at most logged, by [LogObserver], because observing
// must not change what callers get.
type Observer struct {
	// BatchStarted is called before each call, with the context for it. The call gets the context
	// that BatchStarted returns: the same, or one derived from it, with the span of a trace for
	// example. [Callers] returns the contexts to link it to.
	BatchStarted func(ctx context.Context, b Batch) context.Context
	// BatchEnded is called after each call that returned, panicked or ended its goroutine, with the
	// context that BatchStarted returned and the error of the call, which is an [InputErrors] if
	// only some inputs have failed. The callers of the batch get their answers afterwards.
	//
	// A transient error of the whole call also matches the error of the call's context, if that had
	// ended, even if the client's own error does not.
	BatchEnded func(ctx context.Context, b Batch, err error)
	// Overdue is called for each batch whose call has not returned within Config.CancelGrace after
	// its context ended, by its deadline or by Close. Its callers get their errors afterwards. Its
	// key stays taken until the call returns, and so does its slot unless it has stalled.
	Overdue func(b Batch)
	// ProjectionFailed is called when a projection fails or panics after its callers have stopped waiting
	// for it: see Config.StallAfter. The view stays pending.
	ProjectionFailed func(key any, err error)
	// Overloaded is called for each input that was rejected because the limit bound was reached.
	Overloaded func(key any, bound Bound)

	// panicked gets errors that fail no batch, and logs those that are panics. Only LogObserver and Observers set it.
	panicked func(ctx context.Context, message string, err error)

	_ struct{}
}

// Batch describes one call to an [Observer].
type Batch struct {
	// Key is the key of the batch.
	Key any
	// Size is the number of its inputs, Weight their weight.
	Size, Weight int
	// Wait is the time from the submission of its oldest input to the start of the call.
	Wait time.Duration
	// Start is when the call began.
	Start time.Time
	// Lanes is the number of keys that had an input waiting, queued or in flight when the call
	// began.
	Lanes int
	// Split is set, for BatchEnded only, when the call wrote nothing and may succeed with fewer
	// inputs. The batch is then split and retried, and no caller gets the error of this call.
	Split bool
	// Abandoned is, for BatchEnded only, the number of inputs whose callers left without a result
	// during the call.
	Abandoned int
	// Throttled is, for BatchEnded only, the number of the call's attempts that the store rejected for
	// now, because it was throttled, busy or down. Their errors are a [failure.RetryAfter] or a
	// [failure.NotWritten], and neither a conflict nor permanent. The attempts are the call itself and
	// those that package schedule has retried in it. Each request that throttle.Retry resends counts too.
	Throttled int

	// readRecovered is set, for BatchEnded only, if the call has failed although the store served one of its reads
	// after a failed one.
	readRecovered bool
	// usesRetry is set, for BatchEnded only, if throttle.Retry has reported a throttle.
	usesRetry bool
	// unclassified is, for BatchEnded only, the number of retried attempts whose errors have no class, as those of a
	// driver. They may have been throttled.
	unclassified int32
	// limit is set, for BatchEnded only, if the call has failed after its time had run out.
	limit timeLimit
}

// watchesBatches reports whether o needs a [Batch] for every call.
func (o *Observer) watchesBatches() bool { return o.BatchStarted != nil || o.BatchEnded != nil }

// The methods below call one hook each, if it is set, and recover from its panic.

// started returns the context for the call: the result of BatchStarted, or ctx if there is no such result.
func (o *Observer) started(ctx context.Context, b Batch) context.Context {
	if o.BatchStarted == nil {
		return ctx
	}

	derived := ctx
	o.callHook(ctx, func() { derived = o.BatchStarted(ctx, b) })
	if derived == nil {
		return ctx
	}
	return derived
}

func (o *Observer) ended(ctx context.Context, b Batch, err error) {
	if o.BatchEnded != nil {
		o.callHook(ctx, func() { o.BatchEnded(ctx, b, err) })
	}
}

func (o *Observer) overdue(b Batch) {
	if o.Overdue != nil {
		o.callHook(context.Background(), func() { o.Overdue(b) })
	}
}

func (o *Observer) projectionFailed(key any, err error) {
	if o.ProjectionFailed != nil {
		o.callHook(context.Background(), func() { o.ProjectionFailed(key, err) })
	}
}

// overloaded calls the hook only if err is a [*BoundError].
func (o *Observer) overloaded(key any, err error) {
	if bound, ok := errors.AsType[*BoundError](err); ok && o.Overloaded != nil {
		o.callHook(context.Background(), func() { o.Overloaded(key, bound.Bound) })
	}
}

// invalidInput logs err if it is a panic of the function for an input's key, weight or rank.
func (o *Observer) invalidInput(ctx context.Context, err error) {
	o.logPanic(ctx, "the key, weight or rank function has panicked", err)
}

// callHook calls hook, and logs its panic, if any.
func (o *Observer) callHook(ctx context.Context, hook func()) {
	var err error
	defer func() { o.logPanic(ctx, "an observer has panicked", err) }()
	defer failure.Recover(&err)

	hook()
}

func (o *Observer) logPanic(ctx context.Context, message string, err error) {
	if err != nil && o.panicked != nil {
		o.panicked(ctx, message, err)
	}
}

// ignorePanic calls userCode and discards its panic, if any.
func ignorePanic(userCode func()) {
	defer func() { _ = recover() }()
	userCode()
}
