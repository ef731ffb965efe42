package quota

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
)

// The names of the figures in a sample.
const (
	perInput         = "requests per input"
	percentFailed    = "% failed"
	percentNoRow     = "% without a row yet"
	refusedPerServed = "refused per served"
)

// tally has what the callers got.
type tally struct {
	// mu guards all fields below while callers run.
	mu               sync.Mutex
	accepted, failed int
	withRow          []input
	latencies        []time.Duration // Of all calls.
}

// submit makes one call, and reports whether its input was accepted.
func (t *tally) submit(via process, in input, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	began := time.Now()
	hasRow, err := via.submit(ctx, in)

	t.mu.Lock()
	defer t.mu.Unlock()

	t.latencies = append(t.latencies, time.Since(began))
	if err != nil {
		t.failed++
		return false
	}

	t.accepted++
	if hasRow {
		t.withRow = append(t.withRow, in)
	}
	return true
}

// sample returns the figures, once all callers have returned. It fails if a row is missing that a caller was told of.
// withCosts adds the served requests per accepted input.
func (t *tally) sample(remote *store, took time.Duration, withCosts bool) (load.Sample, error) {
	remote.mu.Lock()
	defer remote.mu.Unlock()

	for _, in := range t.withRow {
		if _, exists := remote.rows[in]; !exists {
			return load.Sample{}, fmt.Errorf("input %s of key %s has no row", in.id, in.key)
		}
	}

	accepted := float64(t.accepted)
	counts := map[string]float64{percentFailed: 100 * float64(t.failed) / float64(len(t.latencies))}
	served := 0
	for kind, n := range remote.requests {
		served += n
		if withCosts {
			counts[kind+" per input"] = float64(n) / accepted
			counts[perInput] += float64(n) / accepted
		}
	}
	if remote.refused > 0 && served > 0 {
		counts[refusedPerServed] = float64(remote.refused) / float64(served)
	}
	if len(remote.rows) > 0 && accepted > 0 {
		counts[percentNoRow] = 100 * (1 - float64(len(t.withRow))/accepted)
	}

	slices.Sort(t.latencies)
	return load.Sample{
		PerSecond: accepted / took.Seconds(),
		P50:       t.latencies[len(t.latencies)/2],
		P99:       t.latencies[len(t.latencies)*99/100],
		Errors:    t.failed,
		Counts:    counts,
	}, nil
}
