package throttle_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/throttle"
)

const ms = time.Millisecond

func TestMain(m *testing.M) {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	goleak.VerifyTestMain(m)
}

var errDown = errors.New("connection refused")

// replies makes a request whose attempts get these errors, and then the last one again. It returns their number.
func replies(ctx context.Context, errs ...error) (attempts int, err error) {
	sent := 0
	return throttle.Retry(ctx, isThrottle, func(context.Context) (int, error) {
		sent++
		return sent, errs[min(sent, len(errs))-1]
	})
}

func TestThrottlingOnlyDelays_OnlyAThrottledRequestIsResent(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		errs     []error
		attempts int
	}{
		"served":                   {[]error{nil}, 1},
		"another error":            {[]error{errDown}, 1},
		"throttled twice":          {[]error{throttled{}, throttled{}, nil}, 3},
		"throttled, and then down": {[]error{throttled{}, errDown}, 2},
		"a pause that fits":        {[]error{throttled{4500 * ms}}, 2},
		"a pause that does not":    {[]error{throttled{5 * time.Second}}, 1},
		"an endless pause":         {[]error{throttled{math.MaxInt64}}, 1},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			attempts, err := replies(t.Context(), tt.errs...)

			assert.Equal(t, attempts, tt.attempts)
			assert.Equal(t, err, tt.errs[len(tt.errs)-1])
		})
	}
}

func TestThrottlingOnlyDelays_NoRequestIsResentBeforeItsRetryAfter(t *testing.T) {
	t.Parallel()
	for _, after := range []time.Duration{-time.Second, 0, 100 * ms, time.Second} {
		assert.RunInBubble(t, after.String(), func(t *testing.T) {
			began := time.Now()
			allowed := began
			_, err := throttle.Retry(t.Context(), isThrottle, func(context.Context) (int, error) {
				assert.Equal(t, time.Now().Before(allowed), false)
				allowed = time.Now().Add(max(after, 40*ms))
				return 0, fmt.Errorf("get: %w", throttled{after})
			})

			assert.ErrorIs(t, err, throttled{after})
			if took := time.Since(began); took < 3500*ms || took > 5*time.Second {
				t.Errorf("resent for %v, want nearly five seconds", took)
			}
		})
	}
}

func TestTheEndOfTheContextEndsAPause(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()

		attempts, err := replies(ctx, throttled{3 * time.Second})

		assert.Equal(t, attempts, 1)
		assert.Equal(t, isThrottle(err), true)
		assert.Equal(t, time.Since(began), time.Second)
	})
}

func TestANilFunctionPanicsBeforeAnyRequest(t *testing.T) {
	t.Parallel()
	request := func(context.Context) (int, error) { return 0, nil }

	assert.Panics(t, "throttle: Retry: isThrottle is nil", func() { _, _ = throttle.Retry(t.Context(), nil, request) })
	assert.Panics(t, "throttle: Retry: request is nil", func() { _, _ = throttle.Retry[int](t.Context(), isThrottle, nil) })
}
