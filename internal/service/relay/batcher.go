package relay

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/envelope"
	"github.com/goferry/goferry/projected"
)

const (
	// A call has up to maxBatch entries, and the running calls of a queue have up to maxRunning.
	maxBatch, maxRunning = 1000, 4000
	// A part waits batchLinger for others, unless it has largePart entries and so gains little by that.
	batchLinger, largePart = 50 * time.Millisecond, 128
	// slowCall is how long a call keeps the next one waiting, unless that is full.
	slowCall = 2 * time.Second
	// maxQueueTime is half the time of a sweeper's visit, so that every call gets at least the other half.
	// A call that ignores its deadline stops counting towards maxRunning after all of it.
	maxQueueTime = 30 * time.Second
	// maxLimited bounds the keys whose limit is remembered.
	maxLimited = 4096
)

// Batcher joins the concurrent deliveries of different keys into calls of one function. Batches form while
// the previous call runs. A delivery never returns while a call has its entries, so a key's next delivery
// cannot overtake it.
//
// A call that fails is repeated in halves. After a timeout there is no time left for that, so its keys
// remember a limit of half its size. Each limit has its own queue, which keeps them away from healthy keys.
type Batcher struct {
	call func(context.Context, []*Part) error

	mu     sync.Mutex
	queues map[int]*batchQueue // guarded by mu; by the limit of keys per call
	limits map[string]int      // guarded by mu; of the keys whose last call timed out
}

// Part is what one key contributes to a call. It gets exactly one answer: from Deliver if it leaves while it
// is still waiting, and otherwise from the goroutine of its call.
type Part struct {
	Key  string
	Rows []envelope.Row

	ctx   context.Context
	ready time.Time // when it stops lingering
	done  chan error
}

// batchQueue is guarded by Batcher.mu.
type batchQueue struct {
	limit   int
	waiting []*Part
	entries int       // of the running calls
	latest  *Part     // the first part of the latest call, until that returns
	slowAt  time.Time // when that call is slow
	timer   *time.Timer
}

// NewBatcher returns a batcher for call, which may panic.
func NewBatcher(call func(context.Context, []*Part) error) *Batcher {
	return &Batcher{call: call, queues: map[int]*batchQueue{}, limits: map[string]int{}}
}

// Deliver passes rows to a call, and returns its error. It must not be called concurrently for one key.
func (b *Batcher) Deliver(ctx context.Context, key string, rows []envelope.Row) error {
	p := &Part{Key: key, Rows: rows, ctx: ctx, ready: time.Now(), done: make(chan error, 1)}
	if len(rows) < largePart {
		p.ready = p.ready.Add(batchLinger)
	}
	b.mu.Lock()
	limit := cmp.Or(b.limits[key], maxBatch)
	q := cmp.Or(b.queues[limit], &batchQueue{limit: limit})
	b.queues[limit], q.waiting = q, append(q.waiting, p)
	b.dispatch(q)
	b.mu.Unlock()
	queued, cancel := context.WithTimeout(ctx, maxQueueTime)
	defer cancel()
	select {
	case err := <-p.done:
		return err
	case <-queued.Done():
	}
	b.mu.Lock()
	if i := slices.Index(q.waiting, p); i >= 0 {
		q.waiting = slices.Delete(q.waiting, i, i+1)
		p.done <- cmp.Or(ctx.Err(), projected.ErrBehind)
		b.dispatch(q)
	}
	b.mu.Unlock()
	return <-p.done
}

// dispatch starts the calls of q that are due, and sets a timer for the next. b.mu is held.
func (b *Batcher) dispatch(q *batchQueue) {
	if q.timer != nil {
		q.timer.Stop()
	}
	for len(q.waiting) > 0 {
		n, size := 1, len(q.waiting[0].Rows)
		for ; n < min(len(q.waiting), q.limit) && size+len(q.waiting[n].Rows) <= maxBatch; n++ {
			size += len(q.waiting[n].Rows)
		}
		if q.entries+size > maxRunning {
			return
		}
		wait := time.Until(q.waiting[0].ready)
		if q.latest != nil {
			wait = max(wait, time.Until(q.slowAt))
		}
		if full := n < min(len(q.waiting), q.limit) || size == maxBatch; wait > 0 && !full {
			q.timer = time.AfterFunc(wait, func() { b.update(q, func() {}) })
			return
		}
		parts := slices.Clone(q.waiting[:n])
		q.waiting = slices.Delete(q.waiting, 0, n)
		q.entries, q.latest, q.slowAt = q.entries+size, parts[0], time.Now().Add(slowCall)
		release := sync.OnceFunc(func() {
			b.update(q, func() {
				if q.entries -= size; q.latest == parts[0] {
					q.latest = nil
				}
			})
		})
		go func() { // The deliveries of parts wait for it.
			defer time.AfterFunc(2*maxQueueTime, release).Stop()
			defer release()
			b.run(parts)
		}()
	}
}

func (b *Batcher) update(q *batchQueue, change func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
	b.dispatch(q)
}

// run answers each of parts with the result of a call. An error that asks for a delay applies to all.
func (b *Batcher) run(parts []*Part) {
	called, timedOut, err := b.attempt(parts)
	if err != nil && len(parts) > 1 && !timedOut && failure.After(err) == 0 {
		b.run(parts[:len(parts)/2])
		b.run(parts[len(parts)/2:])
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if timedOut && len(b.limits) > maxLimited {
		clear(b.limits)
	}
	for _, p := range parts {
		if timedOut {
			b.limits[p.Key] = max(len(parts)/2, 1)
		} else if called {
			delete(b.limits, p.Key)
		}
		p.done <- err
	}
}

// attempt makes one call, unless the context of a part has ended. That would also end the context of the
// call: another process may then deliver the key.
func (b *Batcher) attempt(parts []*Part) (called, timedOut bool, err error) {
	first := slices.MinFunc(parts, func(p, q *Part) int {
		pd, _ := p.ctx.Deadline()
		qd, _ := q.ctx.Deadline()
		return pd.Compare(qd)
	})
	ctx, cancel := context.WithCancelCause(first.ctx)
	defer cancel(nil)
	for _, p := range parts {
		if err := p.ctx.Err(); err != nil {
			return false, false, err
		}
		defer context.AfterFunc(p.ctx, func() { cancel(p.ctx.Err()) })()
	}
	err = projected.ErrGoexit
	var call sync.WaitGroup
	call.Go(func() {
		defer failure.Recover(&err)
		err = b.call(ctx, parts)
	})
	call.Wait()
	return true, err != nil && errors.Is(context.Cause(ctx), context.DeadlineExceeded), err
}
