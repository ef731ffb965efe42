package ferry_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/congestion"
)

func TestTimeoutNamesWhatTheCallWaitsFor(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name        string
		slots       int
		before, key string // The call of before is running when key is submitted.
		cancels     bool
		named, sent bool
	}{
		{name: "in the call", slots: 2, before: "slow", key: "congested", named: true, sent: true},
		{name: "behind it in its lane", slots: 2, before: "congested", key: "congested", named: true},
		{name: "waiting for its slot", slots: 1, before: "congested", key: "slow", named: true},
		{name: "in another call", slots: 2, before: "congested", key: "slow", sent: true},
		{name: "after the wait", slots: 2, before: "slow", key: "passed", sent: true},
		{name: "nothing to report", slots: 2, before: "slow", key: "free", sent: true},
		{name: "cancelled", slots: 2, before: "slow", key: "congested", cancels: true, sent: true},
	}

	quota := func() error { return failure.New("the quota") }
	call := func(ctx context.Context, key string, inputs []string) ([]string, error) {
		switch key {
		case "congested":
			defer congestion.Announce(ctx, quota)()
		case "passed":
			congestion.Announce(ctx, quota)()
		case "free":
			defer congestion.Announce(ctx, func() error { return nil })()
		}
		time.Sleep(10 * time.Second)
		return inputs, nil
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lanes := openPerKey(t, ferry.Config{MaxInFlight: test.slots}, func(key string) string { return key }, call)
				go lanes.Submit(t.Context(), test.before)
				synctest.Wait()

				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				defer cancel()
				if test.cancels {
					time.AfterFunc(time.Second, cancel)
				}
				_, err := lanes.Submit(ctx, test.key)

				assert.ErrorIs(t, err, ctx.Err())
				assert.Equal(t, strings.Contains(err.Error(), "the quota"), test.named)
				assert.Equal(t, failure.IsNotWritten(err), !test.sent)
				assert.Equal(t, failure.IsPermanent(err), false)
				if !test.named {
					assert.Equal(t, errors.Unwrap(err), ctx.Err())
				}
			})
		})
	}
}
