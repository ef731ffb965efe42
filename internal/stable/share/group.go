// Package share lets the keys of a store share database calls and connections. All its limits are fixed,
// and it draws no conclusion from how long a call took.
//
// # Shared calls
//
// A [Group] runs the operations that wait as one call. Each call has a deadline, and a slow one stops
// counting against the workers. The group passes every error on unchanged, and never runs an operation
// twice. If a call has certainly applied nothing, the store runs it again without the keys that the
// database has named ([Retry]), or in [Halves]. It never gives each member a call of its own, because
// that would multiply the load just when the database is slow.
//
// # Keys that are set apart
//
// A [Gate] limits the calls that hold a connection for long, and remembers the keys that the database has
// named or that have failed by themselves. Those stay out of the calls of other keys until they succeed,
// and get a third of the slots.
package share

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/internal/stable/lazy"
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
	// Blame is ignored. Released stores set it.
	Blame bool
	// Inline lets a lone caller make its call itself, which saves two switches of goroutines. Set it if
	// Run returns as soon as its context ends, or never blocks.
	Inline bool

	_ struct{}
}

// Group runs operations in batches, in order of arrival and without a timer: those that arrive
// while all workers are busy become the next batch. Make one with [New]. It is safe for concurrent use.
//
// An operation leaves the queue once, so it is in at most one call. At most Workers calls count as running,
// and at most twice as many more as slow. Calls overlap and may end in any order, so the group does not
// order the operations of a key: the stores' fences do.
type Group[T any] struct {
	config Config[T]
	done   sync.WaitGroup
	spare  sync.Pool // of *member[T] that were answered

	mu      sync.Mutex
	work    sync.Cond     // Signals a change of queue, running or closed.
	queue   []*member[T]  // guarded by mu
	gone    int           // guarded by mu; at least the number of those in queue whose callers have left
	slow    int           // guarded by mu; the calls whose workers have been replaced
	running int           // guarded by mu; the calls that count against Workers
	crowded bool          // guarded by mu; the last call had company
	tick    chan struct{} // guarded by mu; closed within patience, and nil unless a caller has waited for it
	closed  bool          // guarded by mu
}

// member is an operation and its caller. It gets at most one answer, for which the channel has room, so a
// worker never waits for a caller that has left. It is reused only after its caller has read the answer.
type member[T any] struct {
	ctx    context.Context
	op     T
	answer chan error
	call   *call // guarded by Group.mu; nil while queued
}

// call is a running batch. It counts the callers that still wait, and is cancelled when the last one leaves.
// Until it has ended it counts in Group.running or, once it is replaced, in Group.slow. Group.mu guards it.
type call struct {
	callers         int
	cancel          context.CancelFunc
	inline          bool // Its goroutine is that of its caller, not a worker.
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
	patient := lazy.Patient(ctx, patience)
	g.mu.Lock()
	switch {
	case g.closed:
		g.mu.Unlock()
		return ErrClosed
	case alone:
		g.mu.Unlock()
		return ErrAlone
	}
	m, _ := g.spare.Get().(*member[T])
	if m == nil {
		m = &member[T]{answer: make(chan error, 1)}
	}
	m.ctx, m.op = ctx, op
	g.queue = append(g.queue, m)
	if g.config.Inline && len(g.queue) == 1 && g.running == 0 && !g.crowded {
		return g.runInline(m)
	}
	var tick <-chan struct{}
	if patient {
		tick = g.nextTick()
	}
	g.mu.Unlock()
	g.work.Signal()
	if patient {
		select {
		case err := <-m.answer:
			*m = member[T]{answer: m.answer}
			g.spare.Put(m)
			return err
		case <-tick:
		}
	}
	return g.wait(m)
}

// patience is how long a caller whose context allows it waits without calling Done, which would set up
// timers for all its deadlines.
const patience = 250 * time.Millisecond

// nextTick returns a channel that is closed within patience. g.mu is held.
func (g *Group[T]) nextTick() <-chan struct{} {
	if g.tick == nil {
		g.tick = make(chan struct{})
		time.AfterFunc(patience, func() {
			g.mu.Lock()
			defer g.mu.Unlock()
			close(g.tick)
			g.tick = nil
		})
	}
	return g.tick
}

// runInline runs the call of m, which is alone in the queue. It releases g.mu.
func (g *Group[T]) runInline(m *member[T]) error {
	c := &call{inline: true}
	ctx, members, ops := g.take(c)
	g.done.Add(1)
	defer g.done.Done()
	g.mu.Unlock()
	defer context.AfterFunc(m.ctx, c.cancel)()
	if g.run(ctx, c, members, ops); len(members) == 0 {
		return m.ctx.Err()
	}
	err := <-m.answer
	if errors.Is(err, context.Canceled) && m.left() { // The error is that of the call's context, not of the caller's.
		return m.ctx.Err()
	}
	return err
}

// wait returns the answer of m, or the error of its context.
func (g *Group[T]) wait(m *member[T]) error {
	ctx := m.ctx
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
		g.mu.Lock()
		if !g.ready() {
			g.mu.Unlock()
			continue
		}
		c := &call{}
		ctx, members, ops := g.take(c)
		g.mu.Unlock()
		if replaced := g.run(ctx, c, members, ops); replaced {
			return
		}
	}
}

// ready reports whether a worker may begin a call. g.mu is held.
func (g *Group[T]) ready() bool { return len(g.queue) > 0 && g.running < g.config.Workers }

// await waits for an operation, and returns false once the group is closed.
func (g *Group[T]) await() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for !g.ready() && !g.closed {
		g.work.Wait()
	}
	return !g.closed
}

// run makes the call c, and reports whether another worker has taken the place of this one.
func (g *Group[T]) run(ctx context.Context, c *call, members []*member[T], ops []T) (replaced bool) {
	defer c.cancel()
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
	errs := g.config.Run(ctx, ops)
	replaced = g.end(c)
	for i, err := range errs {
		members[i].answer <- err
	}
	return replaced
}

// take moves the first operations of the queue to c, without those whose callers have left, and returns
// the context of c. g.mu is held.
func (g *Group[T]) take(c *call) (ctx context.Context, members []*member[T], ops []T) {
	ctx, c.cancel = context.WithCancel(context.Background())
	n := min(len(g.queue), g.config.Max)
	members = slices.DeleteFunc(slices.Clone(g.queue[:n]), (*member[T]).left)
	g.queue = slices.Delete(g.queue, 0, n)
	ops, c.callers = make([]T, len(members)), len(members)
	for i, m := range members {
		ops[i], m.call = m.op, c
	}
	if len(members) > 0 {
		g.crowded = len(members) > 1 || g.running > 0
		g.running++
	}
	return ctx, members, ops
}

// replace starts a worker in place of the one that runs c.
func (g *Group[T]) replace(c *call) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !c.ended && !g.closed && g.slow < 2*g.config.Workers {
		c.replaced = true
		g.slow++
		if g.running--; c.inline {
			g.work.Signal()
		} else {
			g.done.Go(g.loop)
		}
	}
}

func (g *Group[T]) end(c *call) (replaced bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if c.ended = true; c.replaced {
		g.slow--
	} else if g.running--; c.inline && len(g.queue) > 0 {
		g.work.Signal()
	}
	return c.replaced
}
