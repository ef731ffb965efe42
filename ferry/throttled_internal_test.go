package ferry

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/pipeline/callctx"
)

func TestL195CloseLeavesNoTimer(t *testing.T) {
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
