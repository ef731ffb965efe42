package ferry

import (
	"context"
	"errors"
	"math"
	"reflect"
	"sync"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/pipeline/callctx"
)

// Ferry carries inputs to a call in batches, in one lane for each key. Make one with [PerKey],
// [PerKeyWeighed], [Keyless] or [Lookup]: the zero value is not usable. All methods may be called
// concurrently, except [Ferry.WithWeight] and [Ferry.WithRank].
type Ferry[K comparable, I, O any] struct {
	cfg   Config // with the defaults filled in
	kept  int    // the part of Config.MaxQueued that is kept for keys that hold little
	keyOf func(I) K
	weigh func(I) int
	call  func(context.Context, K, []I) ([]O, error)

	keyless bool          // see keyless.go
	rank    func(I) int64 // nil unless WithRank has set it
	isValid func(I) bool  // nil except in a Lookup

	clock      clock
	noValues   bool      // Config.Values is NoValues, which needs no list of the callers
	checkHash  bool      // a K may hold a value that cannot be hashed
	waiterPool sync.Pool // of *waiter
	batchPool  sync.Pool // of *batch
	timerPool  sync.Pool // of *time.Timer, stopped

	// mu guards the fields below, and those of all lanes, waiters and batches unless they say
	// otherwise. It is never held while a function of the user runs, because that may block, panic
	// or call the ferry.
	mu             lock
	lanes          map[K]*lane[K, I, O]      // of the keys with an input that is waiting, queued or in flight
	peakLanes      int                       // the most that lanes has had since the map was made
	spareLanes     []*lane[K, I, O]          // to be used again
	slotQueue      turns[K, I, O]            // those that wait for a slot
	linger         timeline[*lane[K, I, O]]  // those that linger
	unanswered     timeline[*batch[K, I, O]] // in flight, with callers who wait for their answers
	waitingForRoom list[*waiter[K, I, O]]    // those that have a place of their key, and wait for room
	queuedInputs   int                       // in the queues of all lanes
	queuedWeight   int                       // of the same
	refused        map[Bound]uint64          // inputs so far, by the bound that had no room
	parts          uint64                    // numbers given so far to parts of split batches
	closing        bool                      // Close has been called: nothing is accepted any more
	givingUp       bool                      // the context of a Close has ended: nothing is sent any more
	gaveUp         bool                      // that Close does not wait any longer for the calls that are out
	drained        chan struct{}             // closed when closing and no lane is left
	workers        workers
	callsOut       list[*batch[K, I, O]]       // whose calls have not returned, the oldest first
	overdue        uint64                      // calls so far that had not returned when their callers were answered
	slotsTaken     int                         // of callsOut: those that hold a slot
	pausing        list[*callContext[K, I, O]] // of callsOut: those that have given their slot away for a pause
	lastReturn     time.Duration               // when a call last returned

	// See stall.go, followup.go and setback.go.
	watched          timeline[*callContext[K, I, O]] // of callsOut: those that checkStall has yet to see
	stalledCommits   int                             // of callsOut
	stalledFollowUps int                             // of callsOut
	longestRead      time.Duration                   // of those since a call last succeeded
	detached         map[K]*followUp                 // still running, although their calls have returned
	hangs            int                             // follow-ups found hanging since one last succeeded
	setbacks         setbacks[K]
}

// PerKey makes a ferry that passes inputs to call, in batches of one key.
//
// call gets a batch's inputs in acceptance order, and returns one output for each, in the same
// order. It may keep the slice of inputs. It is called concurrently for different keys, and never
// for the same one. Its error goes to every caller in the batch, wrapped in an [*Error] that names
// the key.
//
// The context of call ends after Config.BatchTimeout, when the context of Close ends, and when call
// returns. Config.Values chooses its values; [Callers] returns the contexts of all callers. During
// backoff, call releases its concurrency slot: if it holds something that other calls need, see
// [schedule.Holding].
//
// keyOf is called once for each input, by the goroutine that submits it. PerKey panics if a
// function is nil or cfg is not valid, and names the function or the field.
func PerKey[K comparable, I, O any](cfg Config, keyOf func(I) K, call func(context.Context, K, []I) ([]O, error)) *Ferry[K, I, O] {
	return PerKeyWeighed(cfg, keyOf, func(I) int { return 0 }, call)
}

// PerKeyWeighed is [PerKey] for inputs that have a weight, such as their size in bytes.
// Config.MaxWeight bounds the weight of a batch, and Config.MaxQueuedWeight that of what is queued.
// weigh is called once for each input, as keyOf is.
func PerKeyWeighed[K comparable, I, O any](cfg Config, keyOf func(I) K, weigh func(I) int, call func(context.Context, K, []I) ([]O, error)) *Ferry[K, I, O] {
	switch {
	case keyOf == nil:
		panic("ferry: PerKey: keyOf is nil")
	case weigh == nil:
		panic("ferry: PerKeyWeighed: weigh is nil")
	case call == nil:
		panic("ferry: PerKey: call is nil")
	}
	if err := cfg.Validate(); err != nil {
		panic(err)
	}
	f := &Ferry[K, I, O]{
		cfg:       cfg.withDefaults(),
		keyOf:     keyOf,
		weigh:     weigh,
		call:      call,
		clock:     clock{time.Now()},
		checkHash: mayNotHash(reflect.TypeFor[K]()),
		lanes:     map[K]*lane[K, I, O]{},
		refused:   map[Bound]uint64{},
		drained:   make(chan struct{}),
		detached:  map[K]*followUp{},
	}
	f.noValues = reflect.ValueOf(cfg.Values).Pointer() == reflect.ValueOf(NoValues).Pointer()
	f.waiterPool.New = func() any { return newWaiter[K, I, O]() }
	f.batchPool.New = func() any { return &batch[K, I, O]{} }
	f.linger = timeline[*lane[K, I, O]]{mu: &f.mu, unlock: f.unlock, clock: f.clock, stay: f.cfg.Linger, due: f.endLinger}
	longest := f.cfg.BatchTimeout + f.cfg.CancelGrace
	// If the sum has overflowed it is longer than any call takes.
	if f.cfg.BatchTimeout > 0 && f.cfg.CancelGrace >= 0 && longest > 0 {
		f.unanswered = timeline[*batch[K, I, O]]{mu: &f.mu, unlock: f.unlock, clock: f.clock, stay: longest, due: f.abandon}
	}
	f.watched = timeline[*callContext[K, I, O]]{mu: &f.mu, unlock: f.unlock, clock: f.clock, stay: f.cfg.StallAfter, due: f.checkStall}
	f.setbacks.byKey = map[K]*keptSetback[K]{}
	f.setbacks.expiry = timeline[K]{mu: &f.mu, unlock: f.unlock, clock: f.clock, stay: setbackLife, due: f.setbacks.forget}
	f.kept = max(0, min(f.cfg.MaxQueued/4, f.cfg.MaxQueued-f.cfg.MaxQueuedPerKey))
	f.slotQueue.slots = f.cfg.MaxInFlight
	f.workers.mu = &f.mu
	return f
}

// WithWeight gives the inputs of f a weight, as [PerKeyWeighed] does, and returns f. Call it right after
// the constructor: it panics if f is in use or weigh is nil.
func (f *Ferry[K, I, O]) WithWeight(weigh func(I) int) *Ferry[K, I, O] {
	if weigh == nil {
		panic("ferry: WithWeight: weigh is nil")
	}
	f.mustBeUnused("WithWeight")

	f.weigh = weigh
	return f
}

// mustBeUnused panics if f has an input or has made a call.
func (f *Ferry[K, I, O]) mustBeUnused(method string) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if len(f.lanes) > 0 || f.slotQueue.given > 0 {
		panic("ferry: " + method + ": the ferry is already in use")
	}
}

// finishesInOrder reports whether the inputs of a lane get their results in acceptance order.
func (f *Ferry[K, I, O]) finishesInOrder() bool { return !f.keyless && f.rank == nil }

// Submit queues input in the lane of its key, and blocks until it has a result or ctx ends. It
// returns the call's output for this input. Inputs of one key reach the call in acceptance order,
// unless the ferry is [Keyless] or has ranks: see [Ferry.WithRank].
//
// The error is an [*Error], which says whether the input was sent and whether the outcome is
// unknown; see also [NotSent]. If ctx ends before the input is handed to a call, the input is
// withdrawn. If ctx ends later, Submit returns at once and the outcome is unknown. A result that is
// ready when ctx ends is returned.
//
// With Config.StallAfter, if a pipeline of package projected has committed the input and still waits
// for its view, Submit returns the status Committed shortly before the deadline of ctx.
func (f *Ferry[K, I, O]) Submit(ctx context.Context, input I) (O, error) {
	w, err := f.enqueue(ctx, input, nil)
	if err == nil && !f.awaitRoom(w) {
		err = f.refuseWaiting(w)
	}
	if err != nil {
		var none O
		return none, err
	}
	cd := f.startCountdown(ctx)
	defer f.stopCountdown(&cd)
	if !f.await(w, nil, &cd) {
		return f.leave(w)
	}
	return f.collect(w)
}

// SubmitAll queues all inputs, in order, before it waits for the first result, so that inputs of
// one key share batches. It blocks until each has a result or ctx ends. Output n and error n belong
// to input n. Each input succeeds or fails on its own, as in [Ferry.Submit]. But once one is
// rejected for capacity, the later ones of its key are rejected too, so that a key's accepted
// inputs have no gap.
//
// With [WaitUpTo], all inputs share one time limit.
func (f *Ferry[K, I, O]) SubmitAll(ctx context.Context, inputs []I) ([]O, []error) {
	waiters, outs, errs := make([]*waiter[K, I, O], len(inputs)), make([]O, len(inputs)), make([]error, len(inputs))
	if callctx.Spare(ctx, f) {
		f.enqueueSpare(ctx, inputs, waiters, errs)
	} else if !f.finishesInOrder() {
		f.enqueueTogether(ctx, inputs, waiters, errs)
	} else {
		full := map[K]Bound{}
		for i, input := range inputs {
			waiters[i], errs[i] = f.enqueue(ctx, input, full)
		}
	}
	// If time is up for one it is up for all. They leave from the last to the first, or those that
	// leave would let in those behind them.
	last := len(waiters) - 1
	// Room first, for all of them: their time for that runs out while an answer is awaited.
	for i, w := range waiters {
		if errs[i] == nil && !f.awaitRoom(w) {
			for j := last; j >= i; j-- {
				if errs[j] == nil {
					errs[j] = f.refuseWaiting(waiters[j])
				}
			}
			break
		}
	}
	for i, err := range errs {
		if err != nil {
			waiters[i] = nil // It may have been recycled.
		}
	}
	cd := f.startCountdown(ctx)
	defer f.stopCountdown(&cd)
	for i, w := range waiters {
		if errs[i] == nil && !f.await(w, waiters[i+1:], &cd) {
			for j := last; j >= i; j-- {
				if errs[j] == nil {
					outs[j], errs[j] = f.leave(waiters[j])
				}
			}
			break
		}
		if errs[i] == nil {
			outs[i], errs[i] = f.collect(w)
		}
	}
	return outs, errs
}

// enqueue makes a waiter for input and hands it to the lane of its key. It returns an error if the
// input is refused. If there is no room for it, full gets its key and the bound: what comes later
// of the same SubmitAll is refused too. Submit has no use for it, and passes nil.
func (f *Ferry[K, I, O]) enqueue(ctx context.Context, input I, full map[K]Bound) (*waiter[K, I, O], error) {
	w, key, err := f.waiterFor(ctx, input)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	err = f.arrive(w, key, full)
	f.unlock()
	if err != nil {
		if refused, ok := errors.AsType[*BoundError](err); ok && full != nil {
			full[key] = refused.Bound
		}
		f.recycleWaiter(w)
		f.cfg.Observer.overloaded(key, err)
		return nil, &Error{Key: key, Err: err}
	}
	return w, nil
}

// waiterFor returns the waiter and the key of a valid input.
func (f *Ferry[K, I, O]) waiterFor(ctx context.Context, input I) (_ *waiter[K, I, O], key K, _ error) {
	inside := ctx.Value(f) != nil // In a call of this ferry: see callContext.Value.
	if err := ctx.Err(); err != nil && !inside {
		return nil, key, &Error{Err: err}
	}
	key, weight, rank, err := f.describe(input)
	if err != nil {
		return nil, key, &Error{Err: err}
	}
	switch {
	case key != key:
		return nil, key, &Error{Key: key, Err: ErrKey}
	case weight < 0 || weight > f.cfg.MaxWeight || weight > f.cfg.MaxQueuedWeight:
		return nil, key, &Error{Key: key, Err: ErrWeight}
	case inside:
		return nil, key, &Error{Key: key, Err: ErrReentrant}
	}
	w := f.waiterPool.Get().(*waiter[K, I, O])
	w.ctx, w.input, w.weight, w.node.since = ctx, input, weight, f.clock.now()
	w.ranking.rank = rank
	w.deadline = math.MaxInt64
	if deadline, ok := ctx.Deadline(); ok {
		w.deadline = deadline.Sub(f.clock.began)
	}
	return w, key, nil
}

// describe returns the key, the weight and the rank of input. If a function of the user panics, that is
// the error.
func (f *Ferry[K, I, O]) describe(input I) (key K, weight int, rank int64, err error) {
	defer failure.Recover(&err)
	key, weight = f.keyOf(input), f.weigh(input)
	if f.checkHash && !hashable(key) {
		return key, 0, 0, ErrKey
	}
	if f.isValid != nil && !f.isValid(input) {
		return key, 0, 0, ErrKey
	}
	if f.rank != nil {
		rank = f.rank(input)
	}
	return key, weight, rank, nil
}

// hashable reports whether key can be the key of a map.
func hashable[K any](key K) bool { return reflect.ValueOf(&key).Elem().Comparable() }

// mayNotHash reports whether some values of t, which is comparable, cannot be hashed. Only an
// interface can hold such a value.
func mayNotHash(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Interface:
		return true
	case reflect.Array:
		return mayNotHash(t.Elem())
	case reflect.Struct:
		for i := range t.NumField() {
			if mayNotHash(t.Field(i).Type) {
				return true
			}
		}
	}
	return false
}
