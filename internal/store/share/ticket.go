package share

import (
	"context"
	"time"

	"github.com/goferry/goferry/internal/base/lazy"
)

// Ticket is an operation whose caller does not block in [Group.Do], because it takes part in the call. It saves that caller a
// goroutine and a context. The zero value is ready for [Group.Enqueue], which takes each ticket only once.
type Ticket[T any] struct {
	group  *Group[T]
	member member[T]
}

// Enqueue queues op under the ticket t, and returns at once. It ignores Config.Gate and Config.Inline.
func (g *Group[T]) Enqueue(t *Ticket[T], op T) {
	const answers = 2 // That of Notify, and the result.
	t.group = g
	t.member = member[T]{ctx: context.Background(), op: op, answer: make(chan error, answers)}

	g.mu.Lock()
	if g.closed {
		t.member.answer <- ErrClosed
	} else {
		g.queue = append(g.queue, &t.member)
	}
	g.mu.Unlock()

	g.changed.Signal()
}

// Notify gives the caller an answer ahead of the result of its operation. Config.Run may call it once.
func (t *Ticket[T]) Notify(answer error) { t.member.answer <- answer }

// Abandon says that the caller no longer waits. It has the effect that the end of its context has in [Group.Do]. Call it at
// most once.
func (t *Ticket[T]) Abandon() { t.group.abandon(&t.member) }

// Await returns the next answer, or the error of ctx, to which it adds deadline unless that is zero. A ticket that is abandoned
// before its call gets no answer. Like [Group.Do], Await avoids calling Done for a short wait.
func (t *Ticket[T]) Await(ctx context.Context, deadline time.Time) error {
	hasTime := deadline.IsZero() || time.Until(deadline) > maxLazyWait
	if hasTime && lazy.Patient(ctx, maxLazyWait) {
		t.group.mu.Lock()
		tick := t.group.nextTickLocked()
		t.group.mu.Unlock()

		select {
		case answer := <-t.member.answer:
			return answer
		case <-tick:
		}
	}

	if !deadline.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline)
		defer cancel()
	}

	select {
	case answer := <-t.member.answer:
		return answer
	case <-ctx.Done():
		return ctx.Err()
	}
}
