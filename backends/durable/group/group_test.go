package group_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/durable/group"
	"github.com/goferry/goferry/internal/assert"
)

// gate has a run function that waits for a value from through, or for its end, before each batch,
// and records the batches.
type gate struct {
	batches [][]int
	through chan struct{}
}

func (g *gate) run(_ context.Context, batch []int) []error {
	<-g.through
	g.batches = append(g.batches, slices.Clone(batch))
	errs := make([]error, len(batch))
	for i, n := range batch {
		if n < 0 {
			errs[i] = fmt.Errorf("failed %d", n)
		}
	}
	return errs
}

func TestWhatWaitsIsOneBatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := &gate{through: make(chan struct{})}
		group := group.New(1, 4, g.run)
		var all sync.WaitGroup
		for _, n := range []int{1, 2, -3, 4, 5, 6} {
			all.Go(func() {
				if err := group.Do(t.Context(), n); (err == nil) != (n > 0) || err != nil && err.Error() != fmt.Sprint("failed ", n) {
					t.Errorf("%d: got %v, want its own error", n, err)
				}
			})
			synctest.Wait()
		}
		close(g.through)
		all.Wait()
		group.Close()
		assert.Equal(t, fmt.Sprint(g.batches), "[[1] [2 -3 4 5] [6]]")
	})
}

func TestCallerThatLeaves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := &gate{through: make(chan struct{})}
		group := group.New(1, 4, g.run)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var all sync.WaitGroup
		for n := range 3 {
			all.Go(func() {
				if err := group.Do(ctx, n+1); !errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("%d: got %v, want the context's error", n+1, err)
				}
			})
			synctest.Wait()
		}
		all.Wait() // The first is running, and the others wait.
		close(g.through)
		if err := group.Do(t.Context(), 4); err != nil {
			t.Errorf("got %v, want no error after the others have left", err)
		}
		group.Close()
		if got, want := fmt.Sprint(g.batches), "[[1] [4]]"; got != want {
			t.Errorf("got %s, want %s: only what was under way runs on", got, want)
		}
	})
}

// gone is a context that has ended, though whoever waits for that has not noticed yet.
type gone struct{ context.Context }

func (gone) Err() error { return context.Canceled }

// An operation is not run if its caller leaves after a worker has taken it, but before the batch
// runs.
func TestTakenButGone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var runs [][]int
		group := group.New(1, 4, func(_ context.Context, batch []int) []error {
			runs = append(runs, slices.Clone(batch))
			return make([]error, len(batch))
		})
		ctx, cancel := context.WithCancel(t.Context())
		var leaving sync.WaitGroup
		leaving.Go(func() {
			if err := group.Do(gone{ctx}, 1); !errors.Is(err, context.Canceled) {
				t.Errorf("got %v, want the context's error", err)
			}
		})
		synctest.Wait()
		cancel()
		leaving.Wait()
		group.Close()
		if len(runs) > 0 {
			t.Errorf("got batches %v, want none", runs)
		}
	})
}

// The context of a batch ends when its last caller has left, and not before.
func TestContextOfABatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		var ended []time.Duration
		var last context.Context
		group := group.New(1, 4, func(ctx context.Context, batch []int) []error {
			last = ctx
			if batch[0] == 3 {
				return make([]error, len(batch))
			}
			<-ctx.Done()
			ended = append(ended, time.Since(begin))
			return make([]error, len(batch))
		})
		var all sync.WaitGroup
		for n := range 3 {
			// The first is a batch of its own, the others gather behind it.
			ctx, cancel := context.WithTimeout(t.Context(), time.Duration(1+n)*time.Second)
			defer cancel()
			all.Go(func() { group.Do(ctx, n) })
			synctest.Wait()
		}
		all.Wait()
		assert.NoError(t, group.Do(t.Context(), 3))
		group.Close()
		if last.Err() == nil {
			t.Error("the context of a batch that has run goes on")
		}
		if want := []time.Duration{time.Second, 3 * time.Second}; !slices.Equal(ended, want) {
			t.Errorf("ended after %v, want %v", ended, want)
		}
	})
}

// leased is a context that counts those who want to be told of its end.
type leased struct {
	context.Context
	waiting atomic.Int64
}

// Value has nothing, so that AfterFunc is asked.
func (*leased) Value(any) any { return nil }

func (l *leased) AfterFunc(f func()) (stop func() bool) {
	l.waiting.Add(1)
	before := context.AfterFunc(l.Context, f)
	return func() bool {
		l.waiting.Add(-1)
		return before()
	}
}

// A context may live as long as its process. A batch that has run leaves nothing with it.
func TestLongLivedContext(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	long := &leased{Context: ctx}
	asked := int64(0)
	group := group.New(1, 4, func(_ context.Context, batch []int) []error {
		asked = long.waiting.Load()
		return make([]error, len(batch))
	})
	assert.NoError(t, group.Do(long, 1))
	group.Close()
	if left := long.waiting.Load(); asked != 0 || left != 0 {
		t.Errorf("%d waited for the end of the context, and %d still do, want none", asked, left)
	}
}

// The context of a caller ends just before its operation fails. The caller gets either error, and never none.
func TestEndedAndAnswered(t *testing.T) {
	t.Parallel()
	var end context.CancelFunc
	failed := errors.New("failed")
	group := group.New(1, 1, func(context.Context, []int) []error {
		end()
		return []error{failed}
	})
	defer group.Close()
	for range 1000 { // Which of them comes first is up to the scheduler.
		var ctx context.Context
		ctx, end = context.WithCancel(t.Context())
		if err := group.Do(ctx, 1); !errors.Is(err, failed) && !errors.Is(err, context.Canceled) {
			t.Errorf("got %v, want one of the errors", err)
		}
		end()
	}
}

// While one worker hangs, the others go on.
func TestWorkers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		group := group.New(2, 4, func(ctx context.Context, batch []int) []error {
			if batch[0] == 0 {
				<-ctx.Done()
			}
			return make([]error, len(batch))
		})
		ctx, cancel := context.WithCancel(t.Context())
		var hanging sync.WaitGroup
		hanging.Go(func() { group.Do(ctx, 0) })
		synctest.Wait()
		for n := range 5 {
			assert.NoError(t, group.Do(t.Context(), n+1))
		}
		cancel()
		hanging.Wait()
		group.Close()
	})
}

func TestClose(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := &gate{through: make(chan struct{})}
		grouped := group.New(1, 4, g.run)
		answers := make(chan error, 3)
		for n := range 2 {
			go func() { answers <- grouped.Do(t.Context(), n) }()
			synctest.Wait()
		}
		closed := make(chan struct{})
		for range 2 {
			go func() {
				grouped.Close()
				closed <- struct{}{}
			}()
		}
		assert.ErrorIs(t, <-answers, group.ErrClosed)
		synctest.Wait()
		select {
		case <-closed:
			t.Error("Close did not wait for what was under way")
		default:
		}
		close(g.through)
		if err := <-answers; err != nil {
			t.Errorf("what was under way: got %v, want no error", err)
		}
		<-closed
		<-closed
		assert.ErrorIs(t, grouped.Do(t.Context(), 3), group.ErrClosed)
	})
}
