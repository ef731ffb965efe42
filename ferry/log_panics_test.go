package ferry_test

import (
	"context"
	"strings"
	"testing"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/lanedefaults"
)

func TestLogObserverSaysWhereAFunctionHasPanicked(t *testing.T) {
	t.Parallel()
	const ofInput = `msg="the key, weight or rank function has panicked" panic_at=`

	tests := map[string]string{
		"call":         `msg="batch failed" .* panic_at=`,
		"key":          ofInput,
		"weight":       ofInput,
		"rank":         ofInput,
		"BatchStarted": `msg="an observer has panicked" panic_at=`,
		"BatchEnded":   `msg="an observer has panicked" panic_at=`,
	}
	for broken, want := range tests {
		assert.RunInBubble(t, broken, func(t *testing.T) {
			run := func(function string) {
				if function == broken {
					panic("secret")
				}
			}
			own := ferry.Observer{
				BatchStarted: func(ctx context.Context, _ ferry.Batch) context.Context { run("BatchStarted"); return ctx },
				BatchEnded:   func(context.Context, ferry.Batch, error) { run("BatchEnded") },
			}

			var log logged
			config := ferry.Config{Observer: ferry.Observers(own, ferry.LogObserver(log.logger()))}
			key := func(int) string { run("key"); return "k" }
			call := func(_ context.Context, _ string, inputs []int) ([]int, error) { run("call"); return inputs, nil }
			f := ferry.PerKey(lanedefaults.ForAnyStore(config), key, call).
				WithWeight(func(int) int { run("weight"); return 1 }).
				WithRank(func(int) int64 { run("rank"); return 0 })

			for range 3 {
				_, err := f.Submit(t.Context(), 1)
				assert.Equal(t, err == nil, strings.HasPrefix(broken, "Batch"))
			}
			assert.NoError(t, f.Close(t.Context()))

			assert.Matches(t, log.String(), want+`.*log_panics_test.go:\d+`)
			if broken != "call" {
				assert.Equal(t, strings.Count(log.String(), "\n"), 1)
				assert.NotContains(t, log.String(), "secret")
			}
		})
	}
}

func TestLogObserverSaysWhereAProjectionHasPanicked(t *testing.T) {
	t.Parallel()
	project := func() (err error) {
		defer failure.Recover(&err)
		panic("bug")
	}

	var log logged
	ferry.LogObserver(log.logger()).ProjectionFailed("k", project())
	assert.Matches(t, log.String(), `msg="projection failed" .* panic_at=.*log_panics_test.go:\d+`)
}
