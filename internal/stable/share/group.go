// Package share lets the keys of a store share database calls and connections, so that a key that
// is stuck harms only itself.
//
// # Shared calls
//
// A [Group] runs the operations that wait as one call. Each call has a deadline, and a slow one stops
// counting against the workers. If a call has certainly applied nothing, its members get [ErrAlone]
// and retry by themselves. Any other error, an unknown outcome included, is passed on unchanged: the
// group never runs an operation twice.
//
// # Calls of one key
//
// A [Gate] limits the calls that run alone, and remembers the keys that were slow or failed. Those
// stay out of shared calls until they succeed, and the slow ones get only a share of the slots.
package share

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"time"
)

var (
	// ErrClosed means that an operation was not run, because its group was closed.
	ErrClosed = errors.New("closed")
	// ErrAlone means that an operation was not applied, and needs a call of its own.
	ErrAlone = errors.New("the operation needs a call of its own")
)

// Config configures a [Group]. Workers, Max and Run are required.
type Config[T any] struct {
	// Workers is the number of calls that run at once, and Max the number of operations in each.
	Workers, Max int
	// Run makes one call. It returns one error per operation, in their order, and must not panic.
	// Its context ends after Timeout, or when none of its callers waits any more.
	Run func(ctx context.Context, batch []T) []error
	// Timeout is the deadline of a call. Default: none.
	Timeout time.Duration
	// Slow is when a call stops counting against Workers. At most twice Workers calls run beyond
	// that limit. Default: never.
	Slow time.Duration

	// Gate remembers the keys that must run alone, and Key returns that of an operation. Default: a
	// key runs alone only when Run says so.
	Gate *Gate
	Key  func(T) Key
	// Blame makes the members of an unusually slow call run alone the next time, so that Gate finds
	// the cause. Set it, with Slow and Gate, if a call runs statements of the application.
	Blame bool

	_ struct{}
}

// Group runs operations in batches, in order of arrival and without a timer: those that arrive
// while all workers are busy become the next batch. Make one with [New]. It is safe for concurrent use.
type Group[T any] struct {
	config Config[T]
	done   sync.WaitGroup

	mu      sync.Mutex
	work    sync.Cond    // Signals a change of queue or closed.
	queue   []*member[T] // guarded by mu
	gone    int          // guarded by mu; at least the number of those in queue whose callers have left
	slow    int          // guarded by mu; the calls whose workers have been replaced
	typical average      // guarded by mu
	closed  bool         // guarded by mu
}

type member[T any] struct {
	ctx    context.Context
	op     T
	answer chan error
	call   *call // guarded by Group.mu; nil while queued
}

// call is a running batch. Its fields are guarded by Group.mu.
type call struct {
	callers         int
	cancel          context.CancelFunc
	replaced, ended bool
}

// New starts the workers of a group. Call [Group.Close] to end them.
func New[T any](config Config[T]) *Group[T] {
	g := &Group[T]{config: config}
	g.work.L = &g.mu
	for range config.Workers {
		g.done.Go(g.loop)
	}
	return g
}

// Do waits until op has run, and returns its error. It returns [ErrAlone] at once if the key of op is
// a suspect. If ctx ends first, Do returns the error of ctx: op may have run, may be running, or may
// never run.
func (g *Group[T]) Do(ctx context.Context, op T) error {
	alone := g.config.Gate.hasSuspects() && g.config.Gate.Suspects(g.config.Key(op))
	g.mu.Lock()
	switch {
	case g.closed:
		g.mu.Unlock()
		return ErrClosed
	case alone:
		g.mu.Unlock()
		return ErrAlone
	}
	m := &member[T]{ctx: ctx, op: op, answer: make(chan error, 1)}
	g.queue = append(g.queue, m)
	g.mu.Unlock()
	g.work.Signal()
	select {
	case err := <-m.answer:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-m.answer: // Both were ready, and the outcome is known.
		return err
	default:
		g.leave(m)
		return ctx.Err()
	}
}

// leave cancels a call after its last caller, and keeps abandoned operations from piling up.
func (g *Group[T]) leave(m *member[T]) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if m.call != nil {
		if m.call.callers--; m.call.callers == 0 {
			m.call.cancel()
		}
	} else if g.gone++; g.gone > len(g.queue)/2 {
		g.queue, g.gone = slices.DeleteFunc(g.queue, (*member[T]).left), 0
	}
}

func (m *member[T]) left() bool { return m.ctx.Err() != nil }

// Close rejects the operations that no worker has taken, and waits for the calls that are running.
// It may be called more than once.
func (g *Group[T]) Close() {
	g.mu.Lock()
	for _, m := range g.queue {
		m.answer <- ErrClosed
	}
	g.queue, g.closed = nil, true
	g.mu.Unlock()
	g.work.Broadcast()
	g.done.Wait()
}

func (g *Group[T]) loop() {
	for g.await() {
		// The callers of the last batch often have another operation at once. Without waiting for
		// them, every second batch would be almost empty.
		runtime.Gosched()
		if replaced := g.next(); replaced {
			return
		}
	}
}

// await waits for an operation, and returns false once the group is closed.
func (g *Group[T]) await() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for len(g.queue) == 0 && !g.closed {
		g.work.Wait()
	}
	return !g.closed
}

// next runs one call, and reports whether another worker has taken the place of this one.
func (g *Group[T]) next() (replaced bool) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	c := &call{cancel: cancel}
	members, ops := g.take(c)
	if len(members) == 0 {
		return false
	}
	if g.config.Timeout > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, g.config.Timeout)
		defer stop()
	}
	if g.config.Slow > 0 {
		defer time.AfterFunc(g.config.Slow, func() { g.replace(c) }).Stop()
	}
	began := time.Now()
	errs := g.config.Run(ctx, ops)
	replaced, unusual := g.end(c, time.Since(began))
	for i, err := range errs {
		if g.config.Gate != nil && (unusual && g.config.Blame || errors.Is(err, ErrAlone)) {
			g.config.Gate.Suspect(g.config.Key(ops[i]), 0)
		}
		members[i].answer <- err
	}
	return replaced
}

// take moves the first operations of the queue to c, without those whose callers have left.
func (g *Group[T]) take(c *call) (members []*member[T], ops []T) {
	g.mu.Lock()
	defer g.mu.Unlock()
	n := min(len(g.queue), g.config.Max)
	members = slices.DeleteFunc(slices.Clone(g.queue[:n]), (*member[T]).left)
	g.queue = slices.Delete(g.queue, 0, n)
	ops, c.callers = make([]T, len(members)), len(members)
	for i, m := range members {
		ops[i], m.call = m.op, c
	}
	return members, ops
}

// replace starts a worker in place of the one that runs c.
func (g *Group[T]) replace(c *call) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !c.ended && !g.closed && g.slow < 2*g.config.Workers {
		c.replaced = true
		g.slow++
		g.done.Go(g.loop)
	}
}

func (g *Group[T]) end(c *call, took time.Duration) (replaced, unusual bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if c.ended = true; c.replaced {
		g.slow--
	}
	unusual = took > g.typical.limit(g.config.Slow)
	g.typical.add(took)
	return c.replaced, unusual
}

// average is the moving average of the duration of calls.
type average time.Duration

func (a *average) add(took time.Duration) { *a += (average(took) - *a) / 4 }

// limit returns when a call is unusually slow. If all calls are slow, no key is to blame.
func (a average) limit(atLeast time.Duration) time.Duration { return max(atLeast, 4*time.Duration(a)) }
