package ferry_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/traffic"
	"github.com/goferry/goferry/schedule"
)

// openForm returns a ferry of the given form whose store manages 100 inputs a second.
func openForm(form string) (traffic.Submit, func(context.Context) error) {
	batches := ferry.Config{MaxInFlight: 2, MaxBatch: 25, Values: ferry.NoValues}
	call := func(ctx context.Context, keys []int) ([]int, error) { return keys, schedule.Sleep(ctx, 500*ms) }

	switch form {
	case "Keyless":
		f := ferry.Keyless(batches, call)
		return func(ctx context.Context, key, _ int) error { return assert.Err(f.Submit(ctx, key)) }, f.Close
	case "Lookup":
		f := ferry.Lookup(batches, func(ctx context.Context, keys []int) (map[int]int, error) { return nil, assert.Err(call(ctx, keys)) })
		return func(ctx context.Context, key, _ int) error { return assert.Err(f.Submit(ctx, key)) }, f.Close
	}

	f := ferry.PerKey(ferry.Config{MaxInFlight: 50, Values: ferry.NoValues}, func(key int) int { return key },
		func(ctx context.Context, _ int, keys []int) ([]int, error) { return call(ctx, keys) })
	return func(ctx context.Context, key, _ int) error { return assert.Err(f.Submit(ctx, key)) }, f.Close
}

// Most callers wait for 5 s, and some for 30 s.
func TestKeylessBatches_PatientCallersDoNotLowerTheGoodput(t *testing.T) {
	t.Parallel()
	shares := []int{20, 100, 3}
	if testing.Short() {
		shares = shares[:1]
	}

	for _, form := range []string{"PerKey", "Keyless", "Lookup"} {
		for _, callers := range []traffic.Callers{traffic.WithDeadlines, traffic.HangingUp} {
			for _, every := range shares {
				assert.RunInBubble(t, fmt.Sprintf("%s, %s, 1 in %d", form, callers, every), func(t *testing.T) {
					load := spike(100, traffic.ManyKeys, callers)
					load.LongEvery = every
					submit, closeFerry := openForm(form)

					got := load.Run(submit)

					t.Logf("%.2f of the capacity in the spike, and %.2f of the callers afterwards", got.InSpike, got.Recovered)
					if got.InSpike < 0.9 || got.Recovered < 1 {
						t.Errorf("got %+v, want 0.9 of the capacity in the spike and a full recovery", got)
					}
					assert.Must(t, closeFerry(t.Context()))
				})
			}
		}
	}
}

// Of six queued inputs, the second is about to miss its deadline.
func TestKeylessBatches_ABatchHasThePatientInputsAndThenTheNewest(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var r recorder[int]
		f := ferry.Keyless(ferry.Config{MaxInFlight: 1, MaxBatch: 3, Values: ferry.NoValues}, r.call)
		hasty, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()

		submitInTurn(t.Context(), f, 0, 1)
		submitInTurn(hasty, f, 2)
		submitInTurn(t.Context(), f, 3, 4, 5, 6)

		assert.Must(t, f.Close(t.Context()))
		wantCalls(t, &r, []int{0}, []int{1, 5, 6}, []int{3, 4})
	})
}
