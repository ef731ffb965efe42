package ferry_test

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

// isCollected reports whether the garbage collector frees what p points to. A sync.Pool holds its owner for two cycles.
func isCollected[T any](p weak.Pointer[T]) bool {
	for range 4 {
		runtime.GC()
	}
	return p.Value() == nil
}

// Each case leaves other timers armed. The callers wait for a second.
func TestIdleKeysCostNothing_AFerryNeedsNoClose(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		cfg     ferry.Config
		latency time.Duration
	}{
		"by default":             {ferry.Config{}, ms},
		"with StallAfter":        {ferry.Config{StallAfter: time.Minute}, ms},
		"after a timeout":        {ferry.Config{BatchTimeout: 2 * time.Second}, time.Minute},
		"after its callers left": {ferry.Config{Linger: 900 * ms}, 150 * ms},
		"after a long linger":    {ferry.Config{Linger: time.Minute}, ms},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			tt.cfg.Values = ferry.NoValues
			serveRequest := func() weak.Pointer[loader] {
				f := ferry.Lookup(tt.cfg, func(ctx context.Context, keys []int) (map[int]int, error) {
					return identities(keys), schedule.Sleep(ctx, tt.latency)
				})
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()

				f.SubmitAll(ctx, upTo(4))
				return weak.Make(f)
			}

			f := serveRequest()
			time.Sleep(300 * ms) // The workers exit.
			synctest.Wait()

			assert.Equal(t, isCollected(f), true)
			time.Sleep(time.Hour) // The timers find no ferry.
		})
	}
}

// A context that outlives its call holds no ferry that it was used with.
func TestIdleKeysCostNothing_AKeptContextHoldsNoOtherFerry(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		useAnother := func(ctx context.Context) weak.Pointer[loader] {
			f, _ := recordedLookup(ferry.Config{})
			assert.NoError(t, assert.Err(f.Submit(ctx, 1)))
			return weak.Make(f)
		}

		var kept context.Context
		var during weak.Pointer[loader]
		outer := ferry.Keyless(ferry.Config{Values: ferry.FirstCaller}, func(ctx context.Context, inputs []int) ([]int, error) {
			kept = context.WithoutCancel(ctx)
			during = useAnother(ctx)
			return inputs, nil
		})
		outer.SubmitAll(t.Context(), upTo(2))
		after := useAnother(kept)
		time.Sleep(300 * ms)
		synctest.Wait()

		assert.Equal(t, isCollected(during), true)
		assert.Equal(t, isCollected(after), true)
		assert.Must(t, outer.Close(kept))
	})
}

// The only reference to the ferry is that of the caller, who waits for a timer.
func TestAFerryInUseKeepsItsTimers(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		answered := make(chan error)
		go func() {
			f, _ := recordedLookup(ferry.Config{Linger: time.Minute})
			answered <- assert.Err(f.Submit(t.Context(), 1))
		}()
		synctest.Wait()

		for range 4 {
			runtime.GC()
		}

		assert.NoError(t, <-answered)
		time.Sleep(time.Second) // The worker exits.
	})
}
