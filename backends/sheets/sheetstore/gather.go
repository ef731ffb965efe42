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
func (f *flights) gather(ctx context.Context, table string) {
	f.wait(ctx, lane{table, true}, 3*linger)
	f.wait(ctx, lane{table, false}, 0)
}

// wait blocks until pause after the end of the lane's latest batch, or until ctx ends.
func (f *flights) wait(ctx context.Context, l lane, pause time.Duration) {
	f.mu.Lock()
	batch := f.latest[l]
	f.mu.Unlock()
	if batch == nil {
		return
	}
	select {
	case <-batch.done:
		_ = schedule.Sleep(ctx, pause-time.Since(batch.ended)) // The caller's next step reports the end of ctx.
	case <-ctx.Done():
	}
}
