package ferry_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/pipeline/callctx"
)

// brittle is an error that cannot be examined.
type brittle struct{ error }

func (brittle) Unwrap() error { panic("a bug in Unwrap") }

// L134: each batch succeeds after three retries, which all have the same error.
func TestL134WhichRetriesMayBeThrottles(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		err     error
		ofAView bool
		advice  bool
	}{
		"a driver's error":     {errBoom, false, true},
		"a view that is down":  {errBoom, true, false},
		"a conflict":           {&backends.Error{Class: backends.ErrConflict}, false, false},
		"a timeout":            {context.DeadlineExceeded, false, false},
		"an error that panics": {brittle{errBoom}, false, false},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			var log logged
			config := ferry.Config{Observer: ferry.LogObserver(log.logger())}
			lanes := ferry.PerKey(config, keyOf, func(ctx context.Context, _ string, inputs []string) ([]string, error) {
				progress, _ := callctx.CallProgressOf(ctx)
				if tt.ofAView {
					progress.BeginProjection()
					defer progress.EndProjection()
				}
				for range 3 {
					progress.Retrying(tt.err)
				}
				return inputs, nil
			})

			for range 12 {
				assert.NoError(t, assert.Err(lanes.Submit(t.Context(), "a1")))
				time.Sleep(time.Second)
			}

			assert.Must(t, lanes.Close(t.Context()))
			assert.Equal(t, strings.Contains(log.String(), "throttle.Retry"), tt.advice)
		})
	}
}
