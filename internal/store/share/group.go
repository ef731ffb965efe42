// Package share lets the keys of a store share database calls and connections. All its limits are fixed,
// and it draws no conclusion from how long a call took.
//
// # Shared calls
//
// A [Group] batches the waiting operations of many keys into one database call. A call can have a deadline,
// and a slow call stops counting against the limit on workers. The group passes every error on unchanged,
// and never runs an operation twice.
//
// Retries are up to the store. If a call has certainly applied nothing, the store runs it again without the
// keys that the database has blamed ([Retry]), or in [Halves]. It never gives each operation a call of its
// own, because that would multiply the load just when the database is slow.
//
// # Keys that are set apart
//
// A [Gate] limits the calls that hold a connection for long. It also remembers the suspects: the keys that
// the database has blamed for a failure, or that have failed in a call of their own. Until it succeeds, a
// suspect stays out of shared calls. All suspects together may use a third of the gate's slots.
package share

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/internal/base/lazy"
)

var (
	// ErrClosed means that an operation was not run, because its group was closed.
	ErrClosed = errors.New("closed")
	// ErrAlone means that an operation was not applied, and needs a call of its own.
	ErrAlone = errors.New("the operation needs a call of its own")
)

// Config configures a [Group]. Workers, Max and Run are required.
type Config[T any] struct {
	// Workers is the most calls that run at once, and Max the most operations in one call.
	Workers, Max int
	// Run makes one call. It returns one error per operation, in their order, and must not panic.
	// Its context ends after Timeout, or when none of its callers waits any more.
	Run func(ctx context.Context, batch []T) []error
	// Timeout is the deadline of a call. Default: none.
	Timeout time.Duration
	// Slow is the time after which a call stops counting against Workers. At most twice Workers such
	// calls run at once. Default: never.
	Slow time.Duration

	// Gate remembers the keys that must run alone, and Key returns the key of an operation. Default: a
	// key runs alone only when Run returns ErrAlone for it.
	Gate *Gate
	Key  func(T) Key
	// Inline lets the caller of an idle group make the call on its own goroutine, which saves two goroutine
	// switches. Set it only if Run returns as soon as its context ends, or never blocks.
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
	config     Config[T]
	goroutines sync.WaitGroup // the workers, and the callers that are making an inline call
	spare      sync.Pool      // of *member[T] whose answer has been read

	mu        sync.Mutex    // guards the fields below
	changed   sync.Cond     // wakes workers after a change of queue, running or closed
	queue     []*member[T]  // the operations that are in no call yet, the oldest first
	abandoned int           // an upper bound on the members of queue whose callers have stopped waiting
	running   int           // the calls that count against Workers
	slow      int           // the calls that no longer count against Workers
	contended bool          // the latest call had several operations, or began while another was running
	tick      chan struct{} // closed within maxLazyWait; nil until a caller needs it
	closed    bool
}

// member is an operation and its waiting caller. It gets at most one answer, and the channel is buffered, so a
// worker never blocks on a caller that has stopped waiting. A member is reused only after its caller has read
// the answer.
type member[T any] struct {
	ctx    context.Context
	op     T
	answer chan error
	call   *call // guarded by Group.mu; nil while queued
	left   bool  // guarded by Group.mu; the caller has stopped waiting
}

// call is a running batch. Until it has ended it counts in Group.running or, once it is replaced, in Group.slow.
// Group.mu guards it.
type call struct {
	callers  int // the callers that still wait; the call is cancelled when none is left
	cancel   context.CancelFunc
	inline   bool // It runs on the goroutine of its only caller, not on a worker.
	replaced bool // It has run for Config.Slow, and another call may run in its place.
	ended    bool
}

// New starts the workers of a group. Call [Group.Close] to end them.
func New[T any](config Config[T]) *Group[T] {
	g := &Group[T]{config: config}
	g.changed.L = &g.mu
	for range config.Workers {
		g.goroutines.Go(g.runWorker)
	}
	return g
}

// Do waits until op has run, and returns its error. It returns [ErrAlone] at once if the key of op is
// a suspect. If ctx ends first, Do returns the error of ctx: op may have run, may be running, or may
// never run.
func (g *Group[T]) Do(ctx context.Context, op T) error {
	alone := g.config.Gate.hasSuspects() && g.config.Gate.Suspects(g.config.Key(op))
	waitLazily := lazy.Patient(ctx, maxLazyWait)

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
	m.ctx = ctx
	m.op = op
	g.queue = append(g.queue, m)

	if g.config.Inline && len(g.queue) == 1 && g.running == 0 && !g.contended {
		return g.unlockAndRunInline(m)
	}

	var tick <-chan struct{}
	if waitLazily {
		tick = g.nextTickLocked()
	}
	g.mu.Unlock()
	g.changed.Signal()

	// Most answers arrive before the tick, and then ctx.Done is never called.
	if waitLazily {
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

// maxLazyWait is how long a caller waits without calling Done on its context, if [lazy.Patient] allows that.
// Done would start a timer for each of the context's deadlines.
const maxLazyWait = 250 * time.Millisecond

// nextTickLocked returns a channel that is closed within maxLazyWait. The callers share it, and its timer.
func (g *Group[T]) nextTickLocked() <-chan struct{} {
	if g.tick == nil {
		g.tick = make(chan struct{})
		time.AfterFunc(maxLazyWait, func() {
			g.mu.Lock()
			defer g.mu.Unlock()
			close(g.tick)
			g.tick = nil
		})
	}
	return g.tick
}

// unlockAndRunInline makes the call for m, the only member of the queue, on the goroutine of its caller. g.mu must
// be held, and is released before the call.
func (g *Group[T]) unlockAndRunInline(m *member[T]) error {
	c := &call{inline: true}
	ctx, members, ops := g.takeBatchLocked(c)
	g.goroutines.Add(1)
	defer g.goroutines.Done()
	g.mu.Unlock()

	stop := context.AfterFunc(m.ctx, c.cancel)
	defer stop()

	g.run(ctx, c, members, ops)
	if len(members) == 0 {
		return m.ctx.Err() // The caller's context had already ended, so nothing has run.
	}

	err := <-m.answer
	if errors.Is(err, context.Canceled) && m.cancelled() {
		return m.ctx.Err() // The call saw only a cancellation, but the caller's deadline may have been the cause.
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
		g.abandon(m)
		return ctx.Err()
	}
}

// abandon records that the caller of m has stopped waiting.
func (g *Group[T]) abandon(m *member[T]) {
	g.mu.Lock()
	defer g.mu.Unlock()

	m.left = true
	if m.call != nil {
		m.call.callers--
		if m.call.callers == 0 {
			m.call.cancel()
		}
		return
	}

	// m is in no call. Abandoned members must not pile up in the queue while the workers are stuck. Removing them
	// only when they may be half of the queue keeps the amortized cost constant.
	g.abandoned++
	if g.abandoned > len(g.queue)/2 {
		g.queue = slices.DeleteFunc(g.queue, (*member[T]).cancelled)
		g.abandoned = 0
	}
}

// cancelled reports whether m's caller has stopped waiting, or its context has ended.
func (m *member[T]) cancelled() bool { return m.left || m.ctx.Err() != nil }

// Close rejects the operations that no worker has taken, and waits for the calls that are running.
// It may be called more than once.
func (g *Group[T]) Close() {
	g.mu.Lock()
	for _, m := range g.queue {
		m.answer <- ErrClosed
	}
	g.queue = nil
	g.closed = true
	g.mu.Unlock()

	g.changed.Broadcast()
	g.goroutines.Wait()
}

// runWorker makes one call after another, until the group is closed or another worker has replaced this one.
func (g *Group[T]) runWorker() {
	for g.awaitWork() {
		g.gather(runtime.Gosched)

		g.mu.Lock()
		if !g.canStartCallLocked() {
			g.mu.Unlock()
			continue
		}
		c := &call{}
		ctx, members, ops := g.takeBatchLocked(c)
		g.mu.Unlock()

		replaced := g.run(ctx, c, members, ops)
		if replaced {
			return
		}
	}
}

// canStartCallLocked reports whether an operation is queued and Config.Workers allows another call.
func (g *Group[T]) canStartCallLocked() bool {
	return len(g.queue) > 0 && g.running < g.config.Workers
}

// awaitWork blocks until a call can start. It returns false once the group is closed.
func (g *Group[T]) awaitWork() bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	for !g.canStartCallLocked() && !g.closed {
		g.changed.Wait()
	}
	return !g.closed
}

// run makes the call c and answers its members. It reports whether c was replaced because it was slow.
func (g *Group[T]) run(ctx context.Context, c *call, members []*member[T], ops []T) (replaced bool) {
	defer c.cancel()
	if len(members) == 0 {
		return false
	}

	if g.config.Slow > 0 {
		slowTimer := time.AfterFunc(g.config.Slow, func() { g.replaceWorker(c) })
		defer slowTimer.Stop()
	}

	errs := g.config.Run(ctx, ops)

	replaced = g.endCall(c)
	for i, err := range errs {
		members[i].answer <- err
	}
	return replaced
}

// takeBatchLocked moves up to Config.Max members from the front of the queue to c, and drops those whose context has
// ended. It returns the context of c. If no member remains, c does not count as running.
func (g *Group[T]) takeBatchLocked(c *call) (ctx context.Context, members []*member[T], ops []T) {
	if g.config.Timeout > 0 {
		ctx, c.cancel = context.WithTimeout(context.Background(), g.config.Timeout)
	} else {
		ctx, c.cancel = context.WithCancel(context.Background())
	}

	n := min(len(g.queue), g.config.Max)
	members = slices.DeleteFunc(slices.Clone(g.queue[:n]), (*member[T]).cancelled)
	g.queue = slices.Delete(g.queue, 0, n)

	ops = make([]T, len(members))
	c.callers = len(members)
	for i, m := range members {
		ops[i] = m.op
		m.call = c
	}

	if len(members) > 0 {
		g.contended = len(members) > 1 || g.running > 0
		g.running++
	}
	return ctx, members, ops
}

// replaceWorker stops counting the slow call c against Config.Workers, so that another call can start. It does
// nothing if there are too many slow calls already.
func (g *Group[T]) replaceWorker(c *call) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if !c.ended && !g.closed && g.slow < 2*g.config.Workers {
		c.replaced = true
		g.slow++
		g.running--

		if c.inline {
			g.changed.Signal() // c occupies no worker, so one is idle.
		} else {
			g.goroutines.Go(g.runWorker) // The worker of c exits when c ends.
		}
	}
}

// endCall stops counting c, whose Config.Run has returned. It reports whether c was replaced.
func (g *Group[T]) endCall(c *call) (replaced bool) {
	g.mu.Lock()
	defer g.mu.Unlock()

	c.ended = true
	if c.replaced {
		g.slow--
		return true
	}

	// A worker looks for more work after its call. The caller of an inline call does not, so it wakes a worker.
	g.running--
	if c.inline && len(g.queue) > 0 {
		g.changed.Signal()
	}
	return false
}
