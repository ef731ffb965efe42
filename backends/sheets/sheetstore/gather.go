package sheetstore

import (
	"context"
	"sync"
	"time"

	"github.com/goferry/goferry/schedule"
)

// linger is how long a batch waits for callers that were released at the same moment.
const linger = 5 * time.Millisecond

// flights has the latest batch of each lane. It only affects how operations are grouped.
type flights struct {
	mu     sync.Mutex
	latest map[lane]*flight // guarded by mu
}

type flight struct {
	done  chan struct{}
	ended time.Time // set before done is closed
}

func (f *flights) begin(l lane) (end func()) {
	batch := &flight{done: make(chan struct{})}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.latest[l] = batch
	return func() {
		batch.ended = time.Now()
		close(batch.done)
	}
}

// gather holds a write back until the callers of the previous batch have made their next read and can
// join it. If it were sent at once, the callers would stay in two groups that take turns, each with
// requests of its own, and the quota would last half as long.
//
// If the next batch has left by the end of that read, the write waits for it in the same way. In the ferry's queue
// it would start the batch after that too early for the others, and under a steady load each write would
// then miss one batch. There is no third round, so that no write starves.
func (f *flights) gather(ctx context.Context, table string) {
	writes, reads := lane{table, true}, lane{table, false}
	for range 2 {
		previous := f.latestOf(writes)
		previous.wait(ctx, 3*linger)

		read := f.latestOf(reads)
		if !read.running() {
			return
		}
		read.wait(ctx, 0)
		if f.latestOf(writes) == previous {
			return
		}
	}
}

// latestOf returns nil before the lane's first batch.
func (f *flights) latestOf(l lane) *flight {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.latest[l]
}

func (f *flight) running() bool {
	if f == nil {
		return false
	}
	select {
	case <-f.done:
		return false
	default:
		return true
	}
}

// wait blocks until pause after the end of the batch, if there is one, or until ctx ends.
func (f *flight) wait(ctx context.Context, pause time.Duration) {
	if f == nil {
		return
	}
	select {
	case <-f.done:
		_ = schedule.Sleep(ctx, pause-time.Since(f.ended)) // The caller's next step reports the end of ctx.
	case <-ctx.Done():
	}
}
