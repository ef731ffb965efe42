package ferry

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/callctx"
)

func TestThrottlingOnlyDelays_CloseLeavesNoTimer(t *testing.T) {
	t.Parallel()
	for name, hangs := range map[string]bool{"drained": false, "aborted": true} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			f, gate := held(Config{})
			go f.handle.SubmitAll(t.Context(), numbers(1))
			synctest.Wait()

			call := f.inFlight.head.value.context
			assert.Equal(t, call.Throttled(callctx.Throttle{First: true}), true)
			f.mu.Lock()
			timer := f.window.reviews.timer
			f.mu.Unlock()

			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if hangs {
				cancel()
				defer close(gate)
			} else {
				close(gate)
			}
			assert.ErrorIs(t, f.handle.Close(ctx), ctx.Err())
			assert.Equal(t, timer.Stop(), false)

			// A request that has outlived Close starts no new timer.
			assert.Equal(t, call.Throttled(callctx.Throttle{First: true}), false)
			assert.Equal(t, f.window, nil)
		})
	}
}

// A request is throttled twice, and served after a last pause. Then new requests are served, one each millisecond.
func TestBurstsRaiseNoLimit_AGapHoldsTheWindow(t *testing.T) {
	t.Parallel()
	const gap = 300 * time.Millisecond

	tests := map[string]struct {
		gap, lastPause time.Duration
		afterRead      bool // The call's first request was served.
		servesOthers   bool // Another call is served during the last pause.
		readRefusals   int  // If positive, the read is served after so many throttles, and only the view meets the gap.
		want           time.Duration
	}{
		"for as long again":              {gap: gap, want: gap},
		"for at most a second":           {gap: 3 * time.Second, want: time.Second},
		"without the last pause":         {gap: gap, lastPause: time.Second, want: gap},
		"not for a Retry-After alone":    {lastPause: time.Second},
		"not under a limit on writes":    {gap: gap, afterRead: true},
		"not if the store serves others": {gap: gap, lastPause: gap, servesOthers: true},
		"not if only a view is refused":  {gap: gap, readRefusals: 1},
		"if it shares the quota":         {gap: gap, readRefusals: 2, want: gap},
		"not if it did so long ago":      {gap: 2 * time.Second, lastPause: time.Second, readRefusals: 2},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			f, gate := held(Config{})
			defer f.handle.Close(t.Context())
			defer close(gate)
			go f.handle.SubmitAll(t.Context(), numbers(1))
			synctest.Wait()

			call := f.inFlight.head.value.context
			if tt.afterRead {
				call.Served(true)
			}
			if tt.readRefusals > 0 {
				for n := range tt.readRefusals {
					call.Throttled(callctx.Throttle{First: n == 0})
				}
				time.Sleep(time.Millisecond)
				call.Served(false)
				call.BeginProjection()
			}
			call.Throttled(callctx.Throttle{First: true})
			time.Sleep(tt.gap)
			call.Throttled(callctx.Throttle{})
			time.Sleep(tt.lastPause)
			if tt.servesOthers {
				other := &callContext[int, int, int]{ferry: f}
				other.Served(false)
			}
			call.Served(false)

			windowSize := func() int {
				f.mu.Lock()
				defer f.mu.Unlock()
				return f.window.size
			}

			began, size := time.Now(), windowSize()
			for call.Served(true); windowSize() == size; call.Served(true) {
				time.Sleep(time.Millisecond)
			}
			assert.Equal(t, time.Since(began), tt.want)
		})
	}
}

// A call's reads are served. Then its write is throttled, and twice more after a while.
func TestThrottlingOnlyDelays_ALongThrottleTakesBackTheReads(t *testing.T) {
	t.Parallel()
	const long = objectLimitLasts + time.Millisecond

	tests := map[string]struct {
		reads       int
		lasts       time.Duration
		projects    bool // The write is that of a view.
		interrupted bool // A request of the call is served before the later throttles.
		want        int  // By so many batches the later throttles narrow the window.
	}{
		"once for each read":         {reads: 2, lasts: long, want: 2},
		"not without reads":          {lasts: long},
		"not within a second":        {reads: 2, lasts: objectLimitLasts},
		"not for a view":             {reads: 2, lasts: long, projects: true},
		"not after a served request": {reads: 2, lasts: long, interrupted: true},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			f, gate := held(Config{})
			defer f.handle.Close(t.Context())
			defer close(gate)
			go f.handle.SubmitAll(t.Context(), numbers(1))
			synctest.Wait()

			windowSize := func() int {
				f.mu.Lock()
				defer f.mu.Unlock()
				return f.window.size
			}

			// Another call begins the window.
			other := &callContext[int, int, int]{ferry: f}
			other.Throttled(callctx.Throttle{First: true, Holding: true})

			call := f.inFlight.head.value.context
			for range tt.reads {
				call.Served(true)
			}
			if tt.projects {
				call.BeginProjection()
			}
			call.Throttled(callctx.Throttle{First: true})
			time.Sleep(tt.lasts)
			if tt.interrupted {
				call.Served(false)
			}

			before := windowSize()
			call.Throttled(callctx.Throttle{})
			call.Throttled(callctx.Throttle{})

			assert.Equal(t, before-windowSize(), tt.want*wholeBatch)
		})
	}
}
