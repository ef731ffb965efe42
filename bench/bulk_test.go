package main

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
)

// BenchmarkSubmitInOrder reports its rate relative to SubmitAll. The two take turns with a chunk of 4,000 inputs.
func BenchmarkSubmitInOrder(b *testing.B) {
	for _, cost := range []time.Duration{0, time.Millisecond} {
		for _, keys := range []int{1, 20, 2_000} {
			b.Run(fmt.Sprintf("%d keys at %v", keys, cost), func(b *testing.B) { compareBulkCalls(b, keys, cost) })
		}
	}
}

func compareBulkCalls(b *testing.B, keys int, cost time.Duration) {
	names := keysOf("key", keys)
	chunk := make([]string, 4_000)
	for i := range chunk {
		chunk[i] = names[i%keys]
	}

	call := func(_ context.Context, _ string, batch []string) ([]string, error) {
		time.Sleep(cost)
		return batch, nil
	}
	lanes := ferry.PerKey(ferry.Config{}, func(key string) string { return key }, call)
	defer lanes.Close(b.Context())

	timed := func(submit func(context.Context, []string) ([]string, []error)) time.Duration {
		began := time.Now()
		_, errs := submit(b.Context(), chunk)
		if err := errors.Join(errs...); err != nil {
			b.Fatal(err)
		}
		return time.Since(began)
	}

	var all, inOrder time.Duration
	for b.Loop() {
		all += timed(lanes.SubmitAll)
		inOrder += timed(lanes.SubmitInOrder)
	}
	b.ReportMetric(float64(all)/float64(inOrder), "ratio")
}
