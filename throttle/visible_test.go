package throttle_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

// observe runs one batch, and returns what its observer is told.
func observe(t *testing.T, call func(context.Context) (int, error)) (ended ferry.Batch) {
	observer := ferry.Observer{BatchEnded: func(_ context.Context, b ferry.Batch, _ error) { ended = b }}
	lanes := lanesOf(ferry.Config{Observer: observer}, func(ctx context.Context, _ int) error {
		return assert.Err(schedule.Retry(ctx, schedule.Recurs(1), call))
	})

	lanes.SubmitAll(t.Context(), upTo(1))
	assert.Must(t, lanes.Close(t.Context()))
	return ended
}

func TestThrottlingOnlyDelays_EachThrottleIsCountedOnce(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		errs []error
		want int
	}{
		"served":                 {[]error{nil}, 0},
		"served in the end":      {[]error{tooMany(0), tooMany(0), nil}, 2},
		"two rounds of two":      {[]error{tooMany(3 * time.Second)}, 4},
		"a driver's plain error": {[]error{errDown}, 0},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			ended := observe(t, func(ctx context.Context) (int, error) { return replies(ctx, tt.errs...) })

			assert.Equal(t, ended.Throttled, tt.want)
		})
	}
}

func TestThrottlingOnlyDelays_ATimeoutNamesTheThrottling(t *testing.T) {
	t.Parallel()
	for after, perSecond := range map[time.Duration]float64{0: 50, 6 * time.Second: 1} {
		assert.RunInBubble(t, after.String(), func(t *testing.T) {
			s := refusing(func(request) bool { return true })
			s.refusal = tooMany(after)

			for _, c := range offer(load{perSecond, time.Second, manyKeys}, openOutbox(t, tableBehind(s), outbox.Options{})) {
				assert.ErrorIs(t, c.err, context.DeadlineExceeded)
				assert.ErrorContains(t, c.err, "the store is throttling requests")
			}
		})
	}
}

// adviceOn returns the warnings about failed attempts that an outbox logs under twice the load that withQuota allows.
func adviceOn(t *testing.T, start func() *server) (warnings []string) {
	var log strings.Builder
	synctest.Test(t, func(t *testing.T) {
		options := outbox.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}
		offer(load{perSecond: 24, lasts: 40 * time.Second, keys: 1000}, openOutbox(t, tableBehind(start()), options))
	})

	for line := range strings.Lines(log.String()) {
		if strings.Contains(line, "wasted work: most attempts") {
			warnings = append(warnings, line)
		}
	}
	return warnings
}

func TestWasteIsReported_TheAdviceDependsOnRetry(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		refusal      error
		withoutRetry bool
		want         string
	}{
		"classified errors":             {tooMany(0), true, "throttle.Retry"},
		"a driver's errors":             {errors.New("429"), true, "most attempts fail"},
		"with Retry":                    {tooMany(0), false, "keeps refusing"},
		"with Retry, a driver's errors": {throttled{}, false, "keeps refusing"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			warnings := adviceOn(t, func() *server {
				s := withQuota()
				s.refusal = tt.refusal
				s.withoutRetry = tt.withoutRetry
				return s
			})

			assert.Equal(t, len(warnings) > 0, true)
			for _, warning := range warnings {
				assert.Contains(t, warning, tt.want)
			}
		})
	}
}

func TestWasteIsReported_AnOutageWithADriversErrorsGetsNoAdvice(t *testing.T) {
	t.Parallel()
	restarts := func(r request) bool { return r.age/time.Second == 3 }
	tests := map[string]func(request) bool{
		"a long restart":             func(r request) bool { return r.age > 3*time.Second && r.age < 15*time.Second },
		"most shards, and a restart": func(r request) bool { return r.key%4 != 0 || restarts(r) },
		"read-only after a restart":  func(r request) bool { return restarts(r) || r.age > 3*time.Second && r.kind == "commit" },
		"the view, and a restart":    func(r request) bool { return r.kind == "view" || restarts(r) },
	}
	for name, isDown := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			warnings := adviceOn(t, func() *server {
				s := refusing(isDown)
				s.refusal = errDown
				return s
			})

			assert.EqualSlices(t, warnings, nil)
		})
	}
}
