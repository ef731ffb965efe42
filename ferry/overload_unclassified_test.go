package ferry_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/callctx"
	"github.com/goferry/goferry/internal/store/lanedefaults"
)

// brittle is an error that cannot be examined.
type brittle struct{ error }

func (brittle) Unwrap() error { panic("a bug in Unwrap") }

// logOfBatches returns what is logged while a batch succeeds every second, after it has run attempts.
func logOfBatches(t *testing.T, attempts func(context.Context)) string {
	var log logged
	config := ferry.Config{Observer: ferry.LogObserver(log.logger())}
	lanes := ferry.PerKey(lanedefaults.ForAnyStore(config), keyOf, func(ctx context.Context, _ string, inputs []string) ([]string, error) {
		attempts(ctx)
		return inputs, nil
	})

	for range 12 {
		assert.NoError(t, assert.Err(lanes.Submit(t.Context(), "a1")))
		time.Sleep(time.Second)
	}

	assert.Must(t, lanes.Close(t.Context()))
	return log.String()
}

// Each batch succeeds after three retries, which all have the same error.
func TestWasteIsReported_WhichRetriesMayBeThrottles(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		err     error
		ofAView bool
		advice  bool
	}{
		"a driver's error":     {errBoom, false, true},
		"a view that is down":  {errBoom, true, false},
		"a conflict":           {&backends.Error{Class: backends.ErrConflict}, false, false},
		"a bare conflict":      {backends.ErrConflict, false, false},
		"a wrapped conflict":   {fmt.Errorf("put: %w", backends.ErrConflict), false, false},
		"a timeout":            {context.DeadlineExceeded, false, false},
		"an error that panics": {brittle{errBoom}, false, false},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			log := logOfBatches(t, func(ctx context.Context) {
				progress, _ := callctx.CallProgressOf(ctx)
				if tt.ofAView {
					progress.BeginProjection()
					defer progress.EndProjection()
				}
				for range 3 {
					progress.Retrying(tt.err)
				}
			})

			assert.Equal(t, strings.Contains(log, "throttle.Retry"), tt.advice)
		})
	}
}

// Each batch succeeds after retries with these errors.
func TestWasteIsReported_OnlyKnownThrottlesAreCalledThrottles(t *testing.T) {
	t.Parallel()
	const (
		fail      = `msg="wasted work: most attempts fail" failed=18 succeeded=6 advice="possible causes are conflicts, a node that is down, and a quota`
		throttled = `msg="wasted work: most attempts are throttled" throttled=18 succeeded=6 advice="if the store has a quota`
	)
	lost := &backends.Error{Class: backends.ErrUnknown}

	tests := map[string]struct {
		errs []error
		want string
	}{
		"a driver's errors": {[]error{errBoom, errBoom, errBoom}, fail},
		"lost replies":      {[]error{lost, lost, lost}, fail},
		"one throttle":      {[]error{errTooManyRequests, errBoom, errBoom}, fail},
		"as many throttles": {[]error{errTooManyRequests, errBoom}, "most attempts fail"},
		"mostly throttles":  {[]error{errTooManyRequests, errTooManyRequests, errBoom}, throttled},
		"only throttles":    {slices.Repeat([]error{errTooManyRequests}, 3), throttled},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			log := logOfBatches(t, func(ctx context.Context) {
				progress, _ := callctx.CallProgressOf(ctx)
				for _, err := range tt.errs {
					progress.Retrying(err)
				}
			})

			assert.Contains(t, log, tt.want, "throttle.Retry")
			assert.Equal(t, strings.Count(log, "wasted work"), 1)
		})
	}
}

// throttle.Retry returns a driver's throttles without resending them, and the pipeline retries those.
func TestWasteIsReported_RetryVouchesForADriversThrottles(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		log := logOfBatches(t, func(ctx context.Context) {
			progress, _ := callctx.CallProgressOf(ctx)
			listener, _ := ctx.Value(callctx.ThrottleListenerKey{}).(callctx.ThrottleListener)
			for range 3 {
				listener.Throttled(callctx.Throttle{First: true, Last: true})
				progress.Retrying(errBoom)
			}
		})

		assert.Contains(t, log, "most attempts are throttled", "the store keeps refusing", "docs/tuning.md#if-the-store-throttles")
		assert.NotContains(t, log, "used up")
	})
}
