package projected

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
)

// tickets keeps the calls and the sweeper visits of one process from delivering the same entries of a
// log. It only avoids duplicates: safety rests on the fences, and a call waits only after its commit.
type tickets[K comparable] struct {
	mu     sync.Mutex
	queues map[place[K]][]*ticket // guarded by mu; in order of arrival
}

// ticket is a call or a visit in progress. It waits only for tickets that were taken before it, and only
// until they expire, so tickets cannot deadlock.
type ticket struct {
	done    chan struct{} // made by the first that has to wait
	expires time.Time     // Others stop waiting then, so a function that hangs does not block the key.
	hurry   func()        // asks a visit to stop after its current page; nil for a call

	// patience returns until when calls wait for this visit: a time that begins with the first wait,
	// so that they do not each wait for a view that hangs. It is nil for a call.
	patience func() time.Time
}

// checkpointed is a record that is a [backends.Log].
type checkpointed interface {
	Mark(view string) (backends.Mark, bool)
}

// take queues a ticket, and returns the earlier ones that it must wait for. Calls do not wait for
// each other: that is the job of a lane.
func (t *tickets[K]) take(ctx context.Context, at place[K], hurry func()) (earlier []*ticket, leave func()) {
	if t == nil || at != at {
		return nil, noTicket
	}
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(hungAfter)
	}
	mine := &ticket{expires: deadline.Add(saveTime), hurry: hurry}
	if hurry != nil {
		mine.patience = sync.OnceValue(func() time.Time { return time.Now().Add(showTime) })
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, other := range t.queues[at] {
		if hurry != nil || other.hurry != nil {
			if other.done == nil {
				other.done = make(chan struct{})
			}
			earlier = append(earlier, other)
		}
	}
	t.queues[at] = append(t.queues[at], mine)
	return earlier, func() { t.leave(at, mine) }
}

// noTicket is not a literal, which in a generic function would allocate.
func noTicket() {}

func (t *tickets[K]) leave(at place[K], mine *ticket) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if mine.done != nil {
		close(mine.done)
	}
	t.queues[at] = slices.DeleteFunc(t.queues[at], func(other *ticket) bool { return other == mine })
	if len(t.queues[at]) == 0 {
		delete(t.queues, at)
	}
}

// waitFor reports whether the earlier tickets have ended or expired before ctx did.
func waitFor(ctx context.Context, earlier []*ticket) bool {
	for _, other := range earlier {
		if other.hurry != nil {
			other.hurry()
		}
		select {
		case <-other.done:
		case <-time.After(time.Until(other.expires)):
		case <-ctx.Done():
			if !other.isOver() {
				return false
			}
		}
	}
	return true
}

func (t *ticket) isOver() bool {
	select {
	case <-t.done:
		return true
	default:
		return !time.Now().Before(t.expires)
	}
}

func hurryOf(ctx context.Context) context.Context {
	if hurried := sweepingOf(ctx).hurried; hurried != nil {
		return hurried
	}
	return ctx
}

// visitInOrder is the visit of a sweeper. It reads the key only after earlier calls have finished.
func (b *bound[R, E, K, I, ID, S, O]) visitInOrder(ctx context.Context, key K, wired *wiring) (Projection[ID], error) {
	hurried, hurry := context.WithCancel(ctx)
	defer hurry()
	earlier, leave := b.w.tickets.take(ctx, b.place(key), hurry)
	defer leave()
	if !waitFor(ctx, earlier) {
		return nil, ErrBehind
	}
	var record S
	if err := b.w.Fold.ReadAgain(b.env, ctx, key, nil, &record); err != nil {
		b.stallUndecoded(ctx, key, wired, err)
		return nil, err
	}
	visit := sweepingOf(ctx)
	visit.hurried = hurried
	left, err := b.project(visit.in(ctx), key, &record)
	if log, ok := any(&record).(checkpointed); ok && !b.w.Pending(record) {
		return nil, wired.check(log)
	}
	return left, b.counted(ctx, key, &record, left, err)
}

// projectInOrder is the projection of a call. After a visit the checkpoints in record may be stale,
// so it reads them again.
func (b *bound[R, E, K, I, ID, S, O]) projectInOrder(ctx context.Context, key K, inputs []I, record *S, earlier []*ticket) (left Projection[ID], err error) {
	defer failure.Recover(&err)
	if len(earlier) == 0 || !b.w.Pending(*record) {
		return b.project(ctx, key, record)
	}
	patience := inTime(ctx, showTime)
	defer patience.Cancel()
	for i, visit := range earlier {
		patience, cancel := context.WithDeadline(patience, visit.patience())
		defer cancel()
		if !waitFor(patience, earlier[i:i+1]) {
			return nil, ErrBehind
		}
	}
	return b.visit(ctx, key, inputs)
}
