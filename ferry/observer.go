package ferry

import (
	"context"
	"errors"
	"time"

	"github.com/goferry/goferry/failure"
)

// Observer has hooks for logs, metrics and traces. Any hook may be nil. [LogObserver], [LogSlow] and
// [HotKeys] provide observers, and [Observers] joins several.
//
// Hooks run concurrently, and without the ferry's lock. Keep them quick, because a slow hook delays the
// batch or the caller. A panic in a hook does not change what callers get: it is recovered, and logged
// if a LogObserver is joined to the observer.
type Observer struct {
	// BatchStarted runs before each batch, and returns the context that the batch function gets. Return
	// ctx, or a context derived from it, for example with the span of a trace. [Callers] returns the
	// contexts to link that span to.
	BatchStarted func(ctx context.Context, b Batch) context.Context

	// BatchEnded runs after the batch function has returned, panicked or ended its goroutine, and
	// before the callers get their answers. ctx is the context that BatchStarted returned. err is the
	// batch's error, which is an [InputErrors] if only some inputs have failed.
	//
	// To recognize a timeout, use errors.Is(err, context.DeadlineExceeded). That works whatever the store's client
	// returns for a timeout. If the whole batch fails after its context has ended, the ferry adds the context's
	// error to err. That does not apply to a permanent error, which the hook gets unchanged.
	BatchEnded func(ctx context.Context, b Batch, err error)

	// Overdue is called if Config.BatchTimeout or Close has ended a batch's context, and the batch function does
	// not return within Config.CancelGrace. The callers get their errors afterwards. The key stays blocked until
	// the batch function returns, and the batch keeps its slot unless it has stalled.
	Overdue func(b Batch)

	// ProjectionFailed is called if the update of a view fails or panics when no caller is left to get the error
	// (see Config.StallAfter). The view stays out of date until a sweeper or a later batch updates it.
	ProjectionFailed func(key any, err error)

	// Overloaded runs for each input that the queue has refused. bound is the limit that was reached.
	Overloaded func(key any, bound Bound)

	// panicked gets errors that fail no batch, and logs those that are panics. Only LogObserver and Observers set it.
	panicked func(ctx context.Context, message string, err error)

	_ struct{}
}

// Batch describes one batch to an [Observer]. Split, Abandoned and Throttled are set only for
// BatchEnded.
type Batch struct {
	// Key is the key of the batch.
	Key any

	// Size is the number of its inputs, and Weight is their total weight.
	Size, Weight int

	// Wait is how long its oldest input had waited when the batch started.
	Wait time.Duration

	// Start is when the batch started.
	Start time.Time

	// Lanes is the number of active keys at Start, as in [Stats].
	Lanes int

	// Split says that the batch has failed without writing anything, and that its inputs will be sent
	// again in smaller batches. No caller gets this batch's error.
	Split bool

	// Abandoned is the number of inputs whose callers left without a result while the batch ran.
	Abandoned int

	// Throttled is the number of attempts that the store refused for the time being, because it was throttling,
	// busy or down. The ferry recognizes such an attempt by its error, which implements [failure.RetryAfter] or
	// [failure.NotWritten]. Permanent errors, timeouts and conflicts with other writers do not count.
	//
	// The count covers the batch's final error, each error that package schedule has retried within the
	// batch, and each request that throttle.Retry has resent.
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
