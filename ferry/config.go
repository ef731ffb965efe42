package ferry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"
)

// Config bounds a ferry. In every field zero means the default. In a bound or a timeout a negative
// value means unlimited.
//
// Security: a batch carries the inputs of several callers, and by default its call runs with the
// context values of the first. If your contexts have identities, tenants or credentials, read
// Config.Values.
type Config struct {
	// MaxBatch bounds the number of inputs of one call. Default 256.
	MaxBatch int
	// MaxWeight bounds the weight of the inputs of one call. An input that weighs more is refused
	// with [ErrWeight]. Default unlimited.
	MaxWeight int
	// MaxQueued bounds the number of inputs that are accepted and not yet handed to a call. A
	// quarter of it, or as much as MaxQueuedPerKey leaves, is kept for keys that have fewer inputs
	// queued than is left of it. So a few flooded keys do not shut out the others. Default 16,384.
	MaxQueued int
	// MaxQueuedWeight bounds the weight of those inputs. An input that weighs more is refused with
	// [ErrWeight]. Default unlimited.
	MaxQueuedWeight int
	// MaxQueuedPerKey bounds the number of those inputs for each key, so that one hot key does not
	// fill the queue. Default a quarter of MaxQueued, at least 1.
	MaxQueuedPerKey int
	// MaxInFlight bounds the number of calls that are out at once, over all keys. Not counted are
	// calls that pause between two tries, and those that have gone on after a pause although their
	// context had ended. Default 64.
	MaxInFlight int
	// StallAfter is how long a call may hold its slot. It then continues without one, so that stuck
	// keys do not block the others. Up to 1,024 calls stall before their commit, and none while the
	// store is merely overloaded. Up to 4,096 more stall while a pipeline of package projected waits
	// for its view.
	//
	// The default is 250 ms. But if MaxInFlight is set, by default only the wait for a view stalls,
	// after one second. With a negative value every call keeps its slot and its key until its view
	// has returned.
	StallAfter time.Duration
	// MaxPausing bounds the number of calls that pause. One more that would pause is not tried
	// again: it fails, with [ErrCrowded] beside its last failure. A call that pauses takes about 10
	// KB of memory, that of its callers included. Default a quarter of MaxQueued, at least 1.
	MaxPausing int
	// BatchTimeout is how long after the start of a call its context ends. Default 30 s.
	BatchTimeout time.Duration
	// CancelGrace is how long a call may take to return once its context has ended. After that the
	// callers of the batch are told that the outcome is unknown. Default 1 s.
	CancelGrace time.Duration
	// Linger is how long a batch waits for further inputs before it may be sent. The time begins
	// with its first input, or, for a batch that formed during a call, when that call returns. An
	// input that has waited as long by then does not linger. The time is cut short when the batch
	// is full, when a bound on what is queued is reached, by a flush and by Close. Default 0: a key
	// with nothing in flight sends at once. A negative value is not valid.
	Linger time.Duration
	// Overflow says what happens to an input for which there is no room. Default Reject.
	Overflow Overflow
	// Values returns the context whose values a call has, given those of its callers, one for each
	// input and in their order. Default: that of the first caller. [NoValues] gives it none.
	//
	// Security: with the default, the store sees the inputs of all callers of a batch under the
	// identity of one of them. If it decides by such values what is allowed, or where to write,
	// make what they say a part of the key, so that no two of them share a batch, or of each input.
	//
	// The context of a call has its own deadline and end, whatever Values returns. Values is called
	// before each call. If it panics or returns nil the batch fails, and nothing is written.
	Values func(callers []context.Context) context.Context
	// Observer is told of calls and refusals. Default none.
	Observer Observer

	_ struct{}
}

// NoValues is for Config.Values: calls get no context values of their callers.
func NoValues([]context.Context) context.Context { return context.Background() }

// Overflow says what happens to an input for which a bound on what is queued has no room: [Reject],
// [Wait], or [WaitUpTo] a time.
type Overflow time.Duration

const (
	// Reject refuses the input with [ErrOverloaded] at once.
	Reject Overflow = 0
	// Wait blocks the caller until there is room or its context ends. Inputs of one key are
	// accepted in the order in which they came.
	Wait Overflow = -1
)

// WaitUpTo is [Wait] for at most d: after that the input is refused with [ErrOverloaded]. It panics
// unless d is positive.
func WaitUpTo(d time.Duration) Overflow {
	if d <= 0 {
		panic(fmt.Sprintf("ferry: WaitUpTo(%v) is not positive", d))
	}
	return Overflow(d)
}

// Validate returns an error that names each field whose value cannot be used, nil if there is none.
func (c Config) Validate() error {
	var errs []error
	if c.Linger < 0 {
		errs = append(errs, fmt.Errorf("ferry: Config.Linger is negative: %v", c.Linger))
	}
	if c.Overflow < Wait {
		errs = append(errs, fmt.Errorf("ferry: Config.Overflow is neither Reject, Wait nor a time: %d", c.Overflow))
	}
	return errors.Join(errs...)
}

// withDefaults fills in the defaults. It replaces unlimited by the largest int, so that the rest of
// the package need not tell the two apart.
func (c Config) withDefaults() Config {
	c.MaxBatch = bound(c.MaxBatch, 256)
	c.MaxWeight = bound(c.MaxWeight, -1)
	c.MaxQueued = bound(c.MaxQueued, 16384)
	c.MaxQueuedWeight = bound(c.MaxQueuedWeight, -1)
	c.MaxQueuedPerKey = bound(c.MaxQueuedPerKey, max(c.MaxQueued/4, 1))
	if c.MaxInFlight != 0 {
		c.StallAfter = cmp.Or(c.StallAfter, time.Second)
	}
	c.StallAfter = cmp.Or(c.StallAfter, 250*time.Millisecond)
	c.MaxInFlight = bound(c.MaxInFlight, 64)
	c.MaxPausing = bound(c.MaxPausing, max(c.MaxQueued/4, 1))
	c.BatchTimeout = cmp.Or(c.BatchTimeout, 30*time.Second)
	c.CancelGrace = cmp.Or(c.CancelGrace, time.Second)
	return c
}

// bound returns n, or byDefault if n is zero, with a negative number replaced by the largest int.
func bound(n, byDefault int) int {
	if n = cmp.Or(n, byDefault); n < 0 {
		return math.MaxInt
	}
	return n
}
