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
	// maxBatchEntries limits the entries of one call.
	maxBatchEntries = 1000
	// maxRunningEntries limits the entries of all running calls of one queue.
	maxRunningEntries = 4000

	// batchLinger is how long a part waits for other parts to join its call.
	batchLinger = 50 * time.Millisecond
	// largePartEntries is the size from which a part does not linger, because it would gain little.
	largePartEntries = 128
	// slowCallAfter is how long a running call keeps the next batch waiting, unless that batch is full.
	slowCallAfter = 2 * time.Second

	// visitTimeout is the time that a sweeper gives to one visit by default. A call that ignores its deadline stops
	// counting towards maxRunningEntries after this time.
	visitTimeout = time.Minute
	// maxQueueTime limits how long a part waits for its call, so that the call gets at least half of the visit's time.
	maxQueueTime = visitTimeout / 2

	// maxLimitedKeys is the size of Batcher.keyLimits above which all limits are forgotten.
	maxLimitedKeys = 4096
)

// Batcher joins the concurrent deliveries of different keys into calls of one function. Batches form while
// the previous call runs. A delivery never returns while a call has its entries, so a key's next delivery
// cannot overtake it.
//
// A call that fails is bisected. After a timeout there is no time left for that, so each of the call's keys is
// limited to calls with half as many keys. Each limit has its own queue, which keeps these keys away from healthy ones.
type Batcher struct {
	call func(context.Context, []*Part) error

	mu        sync.Mutex
	queues    map[int]*batchQueue // guarded by mu; by their maxKeys
	keyLimits map[string]int      // guarded by mu; the maxKeys for each key whose last call timed out
}

// Part is what one key contributes to a call. It gets exactly one result: from Deliver if that gives up while the
// part is still queued, and otherwise from the goroutine of its call.
type Part struct {
	Key  string
	Rows []envelope.Row

	ctx         context.Context // of the delivery
	lingerUntil time.Time
	result      chan error // has capacity for the one result
}

// batchQueue holds the parts that wait for calls with the same limit on their keys. Batcher.mu guards it.
type batchQueue struct {
	maxKeys int // per call
	waiting []*Part

	runningEntries int         // the entries of all running calls
	latestCall     *Part       // identifies the latest call by its first part; nil once that call has returned
	latestSlowAt   time.Time   // when the latest call stops keeping the next batch waiting
	timer          *time.Timer // dispatches the next batch when it is due
}

// NewBatcher returns a batcher for call, which may panic.
func NewBatcher(call func(context.Context, []*Part) error) *Batcher {
	return &Batcher{call: call, queues: map[int]*batchQueue{}, keyLimits: map[string]int{}}
}

// Deliver passes rows to a call, and returns its error. It must not be called concurrently for one key.
func (b *Batcher) Deliver(ctx context.Context, key string, rows []envelope.Row) error {
	p := &Part{Key: key, Rows: rows, ctx: ctx, lingerUntil: time.Now(), result: make(chan error, 1)}
	if len(rows) < largePartEntries {
		p.lingerUntil = p.lingerUntil.Add(batchLinger)
	}
	q := b.enqueue(p)

	queueCtx, cancel := context.WithTimeout(ctx, maxQueueTime)
	defer cancel()

	select {
	case err := <-p.result:
		return err
	case <-queueCtx.Done():
	}

	// If a call already has the part, wait for that call even though ctx may have ended.
	b.withdraw(q, p)
	return <-p.result
}

// enqueue adds p to the queue for its key's limit, and returns that queue.
func (b *Batcher) enqueue(p *Part) *batchQueue {
	b.mu.Lock()
	defer b.mu.Unlock()

	maxKeys := cmp.Or(b.keyLimits[p.Key], maxBatchEntries)
	q := b.queues[maxKeys]
	if q == nil {
		q = &batchQueue{maxKeys: maxKeys}
		b.queues[maxKeys] = q
	}

	q.waiting = append(q.waiting, p)
	b.dispatchLocked(q)
	return q
}

// withdraw removes p from q and gives it an error as its result, unless a call has already taken it.
func (b *Batcher) withdraw(q *batchQueue, p *Part) {
	b.mu.Lock()
	defer b.mu.Unlock()

	i := slices.Index(q.waiting, p)
	if i < 0 {
		return
	}

	q.waiting = slices.Delete(q.waiting, i, i+1)
	p.result <- cmp.Or(p.ctx.Err(), projected.ErrBehind)
	b.dispatchLocked(q)
}

// dispatchLocked starts the calls of q that are due, and sets a timer for the next. The caller holds b.mu.
func (b *Batcher) dispatchLocked(q *batchQueue) {
	if q.timer != nil {
		q.timer.Stop()
	}

	for len(q.waiting) > 0 {
		parts, entries, full := q.nextBatch()
		if q.runningEntries+entries > maxRunningEntries {
			return // The end of a running call dispatches again.
		}

		wait := time.Until(q.waiting[0].lingerUntil)
		if q.latestCall != nil {
			wait = max(wait, time.Until(q.latestSlowAt))
		}
		if wait > 0 && !full {
			q.timer = time.AfterFunc(wait, func() { b.dispatch(q) })
			return
		}

		b.startCallLocked(q, parts, entries)
	}
}

// dispatch takes b.mu, and starts the calls of q that are due.
func (b *Batcher) dispatch(q *batchQueue) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.dispatchLocked(q)
}

// nextBatch returns how many of the waiting parts fit into one call, and how many entries they have. At least one part
// must be waiting. The batch is full if maxBatchEntries keeps it from growing. Reaching q.maxKeys does not count.
func (q *batchQueue) nextBatch() (parts, entries int, full bool) {
	candidates := min(len(q.waiting), q.maxKeys)

	parts = 1
	entries = len(q.waiting[0].Rows)
	for parts < candidates && entries+len(q.waiting[parts].Rows) <= maxBatchEntries {
		entries += len(q.waiting[parts].Rows)
		parts++
	}

	return parts, entries, parts < candidates || entries == maxBatchEntries
}

// startCallLocked takes the first n waiting parts of q, which have the given number of entries, and starts their
// call. The caller holds b.mu.
func (b *Batcher) startCallLocked(q *batchQueue, n, entries int) {
	parts := slices.Clone(q.waiting[:n])
	q.waiting = slices.Delete(q.waiting, 0, n)
	q.runningEntries += entries
	q.latestCall = parts[0]
	q.latestSlowAt = time.Now().Add(slowCallAfter)

	release := sync.OnceFunc(func() { b.releaseCall(q, parts[0], entries) })
	go func() { // The Deliver of each part waits for this goroutine's result.
		releaseIfHung := time.AfterFunc(visitTimeout, release)
		defer releaseIfHung.Stop()
		defer release()

		b.callOrBisect(parts)
	}()
}

// releaseCall stops counting a call of q, which its first part identifies, and starts the calls that waited for it.
func (b *Batcher) releaseCall(q *batchQueue, first *Part, entries int) {
	b.mu.Lock()
	defer b.mu.Unlock()

	q.runningEntries -= entries
	if q.latestCall == first {
		q.latestCall = nil
	}
	b.dispatchLocked(q)
}

// callOrBisect gives each of parts the result of a call. If the call fails, it is repeated for each half of parts, so
// that one bad key does not fail the others. A timeout, or an error that asks for a delay, applies to all parts.
func (b *Batcher) callOrBisect(parts []*Part) {
	called, timedOut, err := b.callOnce(parts)
	half := len(parts) / 2
	bisect := err != nil && len(parts) > 1 && !timedOut && failure.After(err) == 0
	if bisect {
		b.callOrBisect(parts[:half])
		b.callOrBisect(parts[half:])
		return
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	if timedOut && len(b.keyLimits) > maxLimitedKeys {
		clear(b.keyLimits)
	}
	for _, p := range parts {
		if timedOut {
			b.keyLimits[p.Key] = max(half, 1)
		} else if called {
			delete(b.keyLimits, p.Key)
		}
		p.result <- err
	}
}

// callOnce makes one call with parts. When the context of any part ends, another process may deliver that key. So the
// call's context then ends too, and no call is made if that has already happened.
func (b *Batcher) callOnce(parts []*Part) (called, timedOut bool, err error) {
	earliest := slices.MinFunc(parts, compareDeadlines)
	ctx, cancel := context.WithCancelCause(earliest.ctx)
	defer cancel(nil)

	for _, p := range parts {
		if err := p.ctx.Err(); err != nil {
			return false, false, err
		}
		stop := context.AfterFunc(p.ctx, func() { cancel(p.ctx.Err()) })
		defer stop()
	}

	// The call has its own goroutine, so that the parts get a result even after runtime.Goexit.
	err = projected.ErrGoexit
	var call sync.WaitGroup
	call.Go(func() {
		defer failure.Recover(&err)
		err = b.call(ctx, parts)
	})
	call.Wait()

	timedOut = err != nil && errors.Is(context.Cause(ctx), context.DeadlineExceeded)
	return true, timedOut, err
}

func compareDeadlines(a, b *Part) int {
	deadlineA, _ := a.ctx.Deadline()
	deadlineB, _ := b.ctx.Deadline()
	return deadlineA.Compare(deadlineB)
}
