package quota

import (
	"fmt"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

// The jitter of retries and sweeps has no seed, so a round can exceed its bound by chance: on the hot key, one in six
// does. A design that wastes requests exceeds it in every round.
const tries = 5

func TestRequestsPerInput(t *testing.T) {
	t.Parallel()
	tests := []struct {
		contender         string
		workload          workload
		requests, percent float64 // The most requests per input, and the most calls that fail.
	}{
		{"outbox", hotKey, 1.35, 0},
		{"outbox", twentyKeys, 3.1, 0},
		{"outbox", routedKeys, 3.4, 0},
		{"outbox", sharedKey, 5, 15},
		{"outbox", withAdvised, 4.3, 4},
		{"Rows", hotKey, 1.22, 0},
		{"Rows", twentyKeys, 3.1, 0},
		{"Rows", routedKeys, 3.4, 0},
		{"Rows", sharedKey, 4, 1},
		{"Rows", withAdvised, 4.3, 4},
		{"fold", twentyKeys, 1, 0},
		{"fold", withAdvised, 1.4, 1},
	}
	for _, tt := range tests {
		t.Run(tt.contender+"/"+tt.workload.Name, func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(tries) {
				got := publishedRound(tt.workload, tt.contender, 1+seed).runInBubble(t).Counts
				t.Logf("%.2f requests per input, and %.1f %% failed", got[perInput], got[percentFailed])
				if got[perInput] <= tt.requests && got[percentFailed] <= tt.percent {
					return
				}
			}
			t.Errorf("got no round with at most %v requests per input and %v %% failed calls", tt.requests, tt.percent)
		})
	}
}

// Few slots must not leave the quota unused.
func TestTheAdvisedSlotsUseTheQuotaOfASlowStore(t *testing.T) {
	t.Parallel()
	manyKeys := workload{Processes: 3, Keys: 2000, Advised: true}
	tests := []struct {
		quota   float64
		latency time.Duration
	}{
		{60, 200 * time.Millisecond},
		{60, 500 * time.Millisecond},
		{300, 50 * time.Millisecond},
	}
	for _, tt := range tests {
		t.Run(fmt.Sprint(tt.quota, " a second at ", tt.latency), func(t *testing.T) {
			t.Parallel()
			r := round{Workload: manyKeys, Contender: "outbox", Seed: 1, Lasts: time.Minute, Quota: tt.quota, Latency: tt.latency}
			got := r.runInBubble(t)

			used := got.PerSecond * got.Counts[perInput] / tt.quota
			t.Logf("%.2f of the quota", used)
			if used < 0.9 {
				t.Errorf("got %.2f of the quota, want at least 0.9", used)
			}
		})
	}
}

func TestTheLastWorkloadNamesItsSlots(t *testing.T) {
	t.Parallel()
	share := requestsPerSecond / float64(withAdvised.Processes)
	assert.Contains(t, withAdvised.Name, fmt.Sprint(advisedSlots(share, latency), " slots"))
}
