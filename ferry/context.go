package ferry

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/pipeline/callctx"
	"github.com/goferry/goferry/internal/stable/lazy"
	"github.com/goferry/goferry/schedule"
)

// callContext is the context of one call, and the way in which the layers inside the call reach the
// ferry: it is their [schedule.Slot] and their [callctx.Teller]. It has the values of a caller but never
// a caller's cancellation, because the call works for the whole batch. Once Err has returned an error, it
// always returns that error. It is never reused, so it stays valid after its batch and lane are recycled.
//
// A context of the standard library with a deadline takes longer to make than a call to a quick store
// takes, so one is made only by the first call of Done.
type callContext[K comparable, I, O any] struct {
	ferry  *Ferry[K, I, O]
	first  context.Context // that of the first caller
	values context.Context // the one whose values this one has: see Config.Values
	start  time.Duration   // of the call, by the clock of the ferry
	lane   *lane[K, I, O]  // of the call
	single [1]I            // the inputs of a batch of one, which saves an allocation

	// Guarded by Ferry.mu.
	batch *batch[K, I, O]             // nil once its callers are answered
	slot  slotState                   // see pause.go
	pause node[*callContext[K, I, O]] // in Ferry.pausing; since is when the pause began
	turn  chan struct{}               // made when the call asks for its slot again; closed when it need not wait

	watched    node[*callContext[K, I, O]] // in Ferry.watched, or without a value
	followUp   *followUp                   // that the call is waiting for, or nil
	unanswered bool                        // its callers were given ErrStillOut

	following atomic.Bool // its follow-up is running, which is inside the ferry even when detached

	mu       sync.Mutex         // guards what follows
	standard context.Context    // nil until Done is called
	cancel   context.CancelFunc // ends standard
	ended    error              // what Err returns from now on; nil while nobody has seen the context end
	returned bool               // the call has returned
	answers  any                // what Tell was given
}

// end cancels the context. returned says that the call has returned, after which the context is not
// inside the ferry any more.
func (c *callContext[K, I, O]) end(returned bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.returned = c.returned || returned
	// Err may say Canceled although the deadline has passed, if nobody has asked before: so the
	// clock need not be read for every call.
	if c.ended == nil && c.standard != nil {
		c.ended = c.standard.Err()
	}
	if c.ended == nil {
		c.ended = context.Canceled
	}
	if c.cancel != nil {
		c.cancel()
	}
}

// expired returns the error of a context that has ended without end, nil if it has not. c.mu is
// held.
func (c *callContext[K, I, O]) expired() error {
	if c.standard != nil {
		return c.standard.Err()
	}
	if deadline, ok := c.Deadline(); ok && !time.Now().Before(deadline) {
		return context.DeadlineExceeded
	}
	return nil
}

// Deadline implements [context.Context].
func (c *callContext[K, I, O]) Deadline() (time.Time, bool) {
	if timeout := c.ferry.cfg.BatchTimeout; timeout > 0 {
		return c.ferry.clock.time(c.start).Add(timeout), true
	}
	return time.Time{}, false
}

// Done implements [context.Context].
func (c *callContext[K, I, O]) Done() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.standard == nil {
		if deadline, ok := c.Deadline(); ok && !errors.Is(c.ended, context.Canceled) {
			c.standard, c.cancel = context.WithDeadline(context.Background(), deadline)
		} else {
			c.standard, c.cancel = context.WithCancel(context.Background())
		}
		if c.ended != nil {
			c.cancel()
		}
	}
	return c.standard.Done()
}

// Err implements [context.Context].
func (c *callContext[K, I, O]) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended == nil {
		c.ended = c.expired()
	}
	return c.ended
}

// chooseValues asks Config.Values. If that panics the context has no values.
func (c *callContext[K, I, O]) chooseValues() (err error) {
	choose := c.ferry.cfg.Values
	if choose == nil {
		return nil
	}
	defer failure.Recover(&err)
	c.values = context.Background()
	if !c.ferry.noValues {
		c.values = context.WithoutCancel(choose(c.callersOrFirst()))
	}
	return nil
}

// callersKey is the key under which the context of a call has the function that returns its
// callers.
type callersKey struct{}

// Value implements [context.Context]. The values are those that Config.Values has chosen, except for a
// few keys of this module. For a ferry as the key, the value is not nil if the context is inside a call
// of that ferry.
func (c *callContext[K, I, O]) Value(key any) any {
	switch key.(type) { // Every call asks for these, and they need no lock.
	case schedule.SlotKey, callctx.TellerKey:
		return c
	}
	c.mu.Lock()
	standard, returned := c.standard, c.returned
	c.mu.Unlock()
	switch key := key.(type) {
	case ferryKey:
		if key == any(c.ferry) && (!returned || c.following.Load()) {
			return true
		}
		return c.anyCaller(key)
	case callersKey:
		return c.callers
	case lazy.PatientKey:
		if standard != nil {
			return nil
		}
		return c
	}
	if standard != nil {
		// The standard library asks for its own context here, under a key that only it has. When it
		// gets one, a context derived from this one needs no goroutine to be cancelled with it.
		if v := standard.Value(key); v != nil {
			return v
		}
	}
	value := c.values.Value(key)
	if _, ok := value.(context.Context); ok { // It may be the caller's own, whose end is not that of the call.
		return context.WithoutCancel(c.values).Value(key)
	}
	return value
}

// ferryKey is any ferry. A context is asked with it whether it is inside a call of that ferry.
type ferryKey interface{ isFerry() }

func (f *Ferry[K, I, O]) isFerry() {}

// anyCaller returns what the contexts of the callers have under ferry, which is another one. If one
// of them is inside a call of it, that call waits for this one, so this one must not wait for it.
func (c *callContext[K, I, O]) anyCaller(ferry ferryKey) any {
	for _, caller := range c.callersOrFirst() {
		if inside := caller.Value(ferry); inside != nil {
			return inside
		}
	}
	return nil
}

// Tell implements [callctx.Teller].
func (c *callContext[K, I, O]) Tell(answers any) {
	if c.ferry.keyless {
		return // Answers are found by ID, and inputs of different keys may have the same one.
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.answers = answers
}

// provisional returns the function that the call has given to Tell, nil if there is none.
func (c *callContext[K, I, O]) provisional() func(I) (O, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	answers, _ := c.answers.(func(I) (O, bool))
	return answers
}

// callers returns the contexts of the callers, nil if they have been answered.
func (c *callContext[K, I, O]) callers() []context.Context {
	c.ferry.mu.Lock()
	defer c.ferry.mu.Unlock()
	if c.batch == nil {
		return nil
	}
	ctxs := make([]context.Context, 0, c.batch.waiters.len)
	for w := range c.batch.waiters.all {
		ctxs = append(ctxs, w.ctx)
	}
	return ctxs
}

// callersOrFirst returns the first caller when they have been answered: it is still known.
func (c *callContext[K, I, O]) callersOrFirst() []context.Context {
	if callers := c.callers(); len(callers) > 0 {
		return callers
	}
	return []context.Context{c.first}
}

// Callers returns the contexts of the callers of a batch, one for each input and in their order.
// ctx is the context of the batch's call, or derived from it. They are there to link traces to: a
// call must not stop when one of them ends, because it works for the others too. Callers returns
// nil if ctx is not inside a call, and when the callers have been answered. It may be called
// concurrently.
func Callers(ctx context.Context) []context.Context {
	callers, ok := ctx.Value(callersKey{}).(func() []context.Context)
	if !ok {
		return nil
	}
	return callers()
}
