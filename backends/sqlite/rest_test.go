package sqlite_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// hangingKey is a service whose view hangs for the key "stuck" until fixed is set.
type hangingKey struct {
	*goferry.Service[int, int, int]
	path     string
	fixed    atomic.Bool
	caughtUp atomic.Bool
}

func openHangingKey(t *testing.T) *hangingKey {
	h := &hangingKey{path: newFile(t)}
	d := goferry.Define("sums", func(_, n int) ([]int, error) { return []int{n}, nil }, func(sum, n int) int { return sum + n })
	d.Logger = slog.New(slog.DiscardHandler)
	d.Views = []goferry.View[int]{goferry.TxView("view", func(ctx context.Context, _ *sqlite.Tx, entries []goferry.Entry[int]) error {
		if entries[0].Key != "stuck" {
			return nil
		}
		if !h.fixed.Load() {
			return schedule.Sleep(ctx, time.Hour)
		}
		h.caughtUp.Store(true)
		return nil
	})}

	var err error
	h.Service, err = goferry.Open(t.Context(), open(t, h.path, sqlite.Config{Durability: sqlite.Relaxed}), d)
	assert.Must(t, err)
	t.Cleanup(func() { assert.NoError(t, h.Close(context.Background())) })
	return h
}

// load submits a command for a healthy key every period, and returns how many took more than 2 s.
func (h *hangingKey) load(t *testing.T, commands int, period time.Duration) (delayed int64) {
	var slow atomic.Int64
	var all sync.WaitGroup
	for n := range commands {
		all.Go(func() {
			began := time.Now()
			got, err := h.Submit(t.Context(), fmt.Sprint("healthy", n%10), fmt.Sprint(began.UnixNano()), 1)
			if err != nil || got.Status != projected.Projected {
				t.Errorf("a healthy key: got %v, %v, want it projected", got.Status, err)
			}
			if time.Since(began) > 2*time.Second {
				slow.Add(1)
			}
		})
		time.Sleep(period)
	}
	all.Wait()
	return slow.Load()
}

// keepBusy submits a command for the hanging key every 10 s, until t ends.
func (h *hangingKey) keepBusy(t *testing.T, timeout time.Duration) {
	var caller sync.WaitGroup
	t.Cleanup(caller.Wait)
	caller.Go(func() {
		for n := 0; t.Context().Err() == nil; n++ {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			_, _ = h.Submit(ctx, "stuck", fmt.Sprint(n), 1) // It may miss its deadline.
			cancel()
			_ = schedule.Sleep(t.Context(), 10*time.Second)
		}
	})
}

// Once a key has hung for twenty minutes, it delays at most one in a hundred commands of other keys.
// Its own callers wait for its attempts, or leave before those end.
func TestBackoffOfAHangingKey_ItDelaysFewCommands(t *testing.T) {
	t.Parallel()
	slow(t)
	for _, timeout := range []time.Duration{time.Minute, 4 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			const commands, period = 600, 2 * time.Second
			h := openHangingKey(t)
			h.keepBusy(t, timeout)

			early := h.load(t, commands, period)
			late := h.load(t, commands, period)
			t.Logf("callers that wait %v: %d and then %d of %d commands were delayed", timeout, early, late, commands)
			if late > commands/100 {
				t.Errorf("want at most %d at the end", commands/100)
			}
		})
	}
}

// A request to retry ends a rest, also if it comes from another process.
func TestBackoffOfAHangingKey_RetryEndsTheRest(t *testing.T) {
	t.Parallel()
	for name, retry := range map[string]func(*testing.T, *hangingKey) error{
		"service": func(t *testing.T, h *hangingKey) error { return h.Retry(t.Context(), "stuck", "view") },
		"another process": func(t *testing.T, h *hangingKey) error {
			other := open(t, h.path, sqlite.Config{Durability: sqlite.Relaxed})
			return durable.NewLog[string, int, string, int](other.Kind("sums")).Retry(t.Context(), "stuck", "view")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				h := openHangingKey(t)
				assert.Must(t, assert.Err(h.Submit(t.Context(), "stuck", "1", 1)))
				h.load(t, 80, 3*time.Second)
				for delayed := int64(0); delayed == 0; { // Until the next attempt, after which the key rests for minutes.
					delayed = h.load(t, 1, 2*time.Second)
				}

				h.fixed.Store(true)
				time.Sleep(2 * time.Minute)
				assert.Equal(t, h.caughtUp.Load(), false)

				assert.Must(t, retry(t, h))
				time.Sleep(10 * time.Second)
				assert.Equal(t, h.caughtUp.Load(), true)
			})
		})
	}
}

// The request comes right after an attempt, while the keys that have timed out share a pause.
func TestBackoffOfAHangingKey_RetryDoesNotWaitForTheSharedPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := openHangingKey(t)
		assert.Must(t, assert.Err(h.Submit(t.Context(), "stuck", "1", 1)))
		h.load(t, 30, 3*time.Second)
		for delayed := int64(0); delayed == 0; {
			delayed = h.load(t, 1, 2*time.Second)
		}

		h.fixed.Store(true)
		assert.Must(t, h.Retry(t.Context(), "stuck", "view"))
		time.Sleep(10 * time.Second)
		assert.Equal(t, h.caughtUp.Load(), true)
	})
}
