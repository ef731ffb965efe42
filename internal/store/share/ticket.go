package share

import (
	"context"

	"github.com/goferry/goferry/internal/base/lazy"
)

// Ticket is an operation whose caller does not block in [Group.Do], because it takes part in the call. It saves that caller a
// goroutine and a context. Make one with [Group.Enqueue].
type Ticket[T any] struct {
	group  *Group[T]
	member member[T]
}

// Enqueue queues op, and returns at once. It ignores Config.Gate and Config.Inline.
func (g *Group[T]) Enqueue(op T) *Ticket[T] {
	t := &Ticket[T]{group: g, member: member[T]{ctx: context.Background(), op: op, answer: make(chan error, 1)}}

	g.mu.Lock()
	if g.closed {
		t.member.answer <- ErrClosed
	} else {
		g.queue = append(g.queue, &t.member)
	}
	g.mu.Unlock()

	g.changed.Signal()
	return t
}

// Answer gets the error of the operation once, unless the ticket is abandoned before its call.
func (t *Ticket[T]) Answer() <-chan error { return t.member.answer }

// Abandon says that the caller no longer waits. It has the effect that the end of its context has in [Group.Do]. Call it at
// most once.
func (t *Ticket[T]) Abandon() { t.group.abandon(&t.member) }

// Await calls wait, which must return false if stop is closed before it has what it waits for. Await returns false once ctx
// has ended. Like [Group.Do], it avoids calling Done for a short wait, and then may call wait twice.
func (t *Ticket[T]) Await(ctx context.Context, wait func(stop <-chan struct{}) bool) bool {
	if lazy.Patient(ctx, maxLazyWait) {
		t.group.mu.Lock()
		tick := t.group.nextTickLocked()
		t.group.mu.Unlock()

		if wait(tick) {
			return true
		}
	}
	return wait(ctx.Done())
}
