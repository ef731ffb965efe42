package otelferry_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/schedule"
)

// Law WasteIsReported: the store throttles three attempts, and the caller leaves before the fourth succeeds.
func TestWasteIsCounted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l, attempts := listen(), 0
		f := carry(t, ferry.Config{Observer: l.observer(t)}, func(ctx context.Context, _ string, inputs []string) ([]string, error) {
			return schedule.Retry(ctx, schedule.Spaced(time.Second), func(context.Context) ([]string, error) {
				attempts++
				if attempts <= 3 {
					return nil, &backends.Error{Op: "commit", Class: backends.ErrRefused}
				}
				return inputs, nil
			})
		})
		l.want(t, map[string]string{"goferry.batch.abandoned": "0", "goferry.batch.throttled": "0"})

		ctx, cancel := context.WithTimeout(t.Context(), time.Second/2)
		defer cancel()
		if _, err := f.Submit(ctx, "a"); err == nil {
			t.Error("got a result, want the deadline")
		}
		time.Sleep(time.Minute)
		l.want(t, map[string]string{"goferry.batch.abandoned": "1", "goferry.batch.throttled": "3"})
	})
}
