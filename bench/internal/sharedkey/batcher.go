package sharedkey

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/failure"
)

// attemptFunc tries once to commit a batch, and returns the row of each input.
type attemptFunc func(c *client, ctx context.Context, ids []string) (rows []int, err error)

// commitAtOnce makes the two requests of a fold.
func commitAtOnce(c *client, ctx context.Context, ids []string) ([]int, error) {
	read, err := c.readFor(ctx, key, ids)
	if err != nil {
		return nil, err
	}

	next, rows := read.withAll(ids)
	_, err = c.write(ctx, key, read, next)
	return rows, err
}

// commitGuess makes one request, and reads only if that conflicts.
func commitGuess(c *client, ctx context.Context, ids []string) ([]int, error) {
	next, rows := c.lastWritten.withAll(ids)

	_, err := c.write(ctx, key, c.lastWritten, next)
	if failure.IsConflict(err) {
		return commitAtOnce(c, ctx, ids)
	}
	return rows, err
}

// commitAndProject makes the three requests of a WholeRecord.
func commitAndProject(c *client, ctx context.Context, ids []string) ([]int, error) {
	read, err := c.readFor(ctx, key, ids)
	if err != nil {
		return nil, err
	}

	next, rows := read.withAll(ids)
	stored, err := c.writePending(ctx, key, read, next)
	if err != nil {
		return nil, err
	}
	return rows, c.projectAtomically(ctx, key, stored)
}

// commitAndInsert makes three requests where an outbox makes five, because it finds no duplicates and repairs nothing.
func commitAndInsert(c *client, ctx context.Context, ids []string) ([]int, error) {
	read, err := c.read(ctx, key)
	if err != nil {
		return nil, err
	}

	next, rows := read.withAll(ids)
	if _, err := c.Swap(ctx, key, read.token, encodeCount(next.count), false); err != nil {
		return nil, err
	}
	return rows, c.Insert(ctx, key, next.added)[0]
}

func (r record) withAll(ids []string) (next record, rows []int) {
	rows = make([]int, len(ids))
	for i, id := range ids {
		r, rows[i], _ = r.with(id)
	}
	return r, rows
}

// maxBatch is the default of a ferry.
const maxBatch = 256

// batcher is what a careful programmer would write without goferry. Each attempt takes the inputs that have arrived
// meanwhile, and an input is retried after conflicts for as long as its caller waits.
type batcher struct {
	client   *client
	attempt  attemptFunc
	duration time.Duration // Of an attempt. The backoff is tuned to it.
	pause    time.Duration // After each batch, so that its callers can join the next.
	queue    chan *request
}

// request is an input whose caller waits for done. The batcher sets row and err before it closes that.
type request struct {
	ctx  context.Context
	id   string
	done chan struct{}
	row  int
	err  error
}

func startBatcher(c *client, attempt attemptFunc, duration, pause time.Duration) process {
	b := &batcher{client: c, attempt: attempt, duration: duration, pause: pause, queue: make(chan *request, 4096)}

	var running sync.WaitGroup
	running.Go(b.run)

	stop := func() error {
		close(b.queue)
		running.Wait()
		return nil
	}
	return process{b.submit, stop}
}

func (b *batcher) submit(ctx context.Context, id string) (int, error) {
	r := &request{ctx: ctx, id: id, done: make(chan struct{})}
	b.queue <- r

	select {
	case <-r.done:
		return r.row, r.err
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

func (b *batcher) run() {
	for first := range b.queue {
		batch := b.refill([]*request{first})
		for conflicts := 0; len(batch) > 0 && !b.send(batch); conflicts++ {
			time.Sleep(b.backoff(conflicts))
			batch = b.refill(batch)
		}

		time.Sleep(b.pause)
	}
}

// refill adds queued requests to batch, and drops those whose callers have left.
func (b *batcher) refill(batch []*request) []*request {
	for len(batch) < maxBatch && len(b.queue) > 0 {
		batch = append(batch, <-b.queue)
	}
	return slices.DeleteFunc(batch, func(r *request) bool { return r.ctx.Err() != nil })
}

// send makes one attempt. Unless that conflicts, it answers the callers and returns true.
func (b *batcher) send(batch []*request) bool {
	var ids []string
	for _, r := range batch {
		ids = append(ids, r.id)
	}

	rows, err := b.attempt(b.client, context.Background(), ids)
	if failure.IsConflict(err) {
		return false
	}

	for i, r := range batch {
		r.err = err
		if err == nil {
			r.row = rows[i]
		}
		close(r.done)
	}
	return true
}

// backoff returns a random pause, whose bound doubles from a twentieth of an attempt to two and a half.
func (b *batcher) backoff(conflicts int) time.Duration {
	return rand.N(min(b.duration/20<<min(conflicts, 6), b.duration*5/2))
}
