package projected

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/internal/base/unshare"
)

// maxVisitWait is how long a [Provided.Call] waits at most for a sweeper's visit to its key. It equals the time that
// a transactional view has, by default, for one page of a backlog.
const maxVisitWait = 5 * time.Second

// tickets keeps the calls of [Provided.Call] and the sweeper visits of one process from delivering the same entries
// of a log. Each call or visit takes a [ticket] for its key when it begins, and waits for earlier tickets before it
// projects.
//
// Tickets only avoid duplicates: safety rests on the fences, and a call waits only after its commit. A nil
// *tickets makes nothing wait.
type tickets[K comparable] struct {
	mu     sync.Mutex
	queues map[storeKey[K]][]*ticket // guarded by mu; in order of arrival
}

func newTickets[K comparable]() *tickets[K] {
	return &tickets[K]{queues: map[storeKey[K]][]*ticket{}}
}

// ticket stands for a [Provided.Call] or a sweeper's visit in progress, and holds its place in the queue of its key.
// The holder waits only for tickets that were taken before its own, and only until they expire, so tickets cannot
// deadlock.
type ticket struct {
	// done is closed when the ticket is released. Most tickets need no channel, so the first waiter creates
	// it, under tickets.mu.
	done chan struct{}

	// expires is when others stop waiting for the ticket, so that a holder that hangs does not block the key.
	expires time.Time

	// preempt asks the visit that holds the ticket to stop after its current page. It is nil if a [Provided.Call]
	// holds the ticket.
	preempt func()

	// callsWaitUntil returns when calls of [Provided.Call] stop waiting for the visit that holds the ticket:
	// maxVisitWait after the first of them began to wait. All of them share this deadline, so that a view that hangs
	// does not delay each in turn. It is nil if a Call holds the ticket.
	callsWaitUntil func() time.Time
}

// isVisit reports whether the holder of t is a sweeper's visit, rather than a [Provided.Call].
func (t *ticket) isVisit() bool { return t.preempt != nil }

// isOver reports whether t has been released or has expired.
func (t *ticket) isOver() bool {
	select {
	case <-t.done:
		return true
	default:
		return !time.Now().Before(t.expires)
	}
}

// take queues a ticket for key. It returns the earlier tickets that the holder must wait for, and a function that
// releases the new one. A visit passes its preempt function, and a [Provided.Call] passes nil.
func (t *tickets[K]) take(ctx context.Context, key storeKey[K], preempt func()) (earlier []*ticket, release func()) {
	// A key that is not equal to itself, such as NaN, could never be removed from the map.
	if t == nil || key != key {
		return nil, releaseNothing
	}

	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(hungAfter)
	}
	mine := &ticket{expires: deadline.Add(saveTimeout), preempt: preempt}
	if mine.isVisit() {
		mine.callsWaitUntil = sync.OnceValue(func() time.Time { return time.Now().Add(maxVisitWait) })
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	for _, other := range t.queues[key] {
		// One Provided.Call does not wait for another: ordering them is the job of a lane.
		if mine.isVisit() || other.isVisit() {
			if other.done == nil {
				other.done = make(chan struct{})
			}
			earlier = append(earlier, other)
		}
	}

	t.queues[key] = append(t.queues[key], mine)
	return earlier, func() { t.release(key, mine) }
}

// releaseNothing is the release function of a caller that holds no ticket. It is not a function literal,
// because that would allocate in a generic function.
func releaseNothing() {}

// release removes the ticket mine from the queue of key, and wakes the goroutines that wait for that ticket.
func (t *tickets[K]) release(key storeKey[K], mine *ticket) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if mine.done != nil {
		close(mine.done)
	}

	leave(t.queues, key, mine)
}

// leave removes mine from the queue of key, and removes the queue if that was its last element.
//
// The key in the map may be the string of the caller that leaves. If others remain, it is replaced with a copy.
func leave[K, T comparable](queues map[storeKey[K]][]T, key storeKey[K], mine T) {
	others := slices.DeleteFunc(queues[key], func(other T) bool { return other == mine })
	delete(queues, key)

	if len(others) > 0 {
		key.key = unshare.Copy(key.key)
		queues[key] = others
	}
}

// waitForTickets blocks until each of the given tickets is released or has expired. Before it waits for a visit, it
// asks the visit to stop after its current page. It returns false if ctx ends first.
func waitForTickets(ctx context.Context, earlier []*ticket) bool {
	for _, other := range earlier {
		if other.isVisit() {
			other.preempt()
		}

		select {
		case <-other.done:
		case <-time.After(time.Until(other.expires)):
		case <-ctx.Done():
			// The ticket may be over too, because select chooses at random among the cases that are ready.
			if !other.isOver() {
				return false
			}
		}
	}
	return true
}
