package quota

import (
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

func TestRetryKeepsUpWithATunedLimiter(t *testing.T) {
	t.Parallel()
	for _, pipeline := range []string{"outbox", "Rows", "fold"} {
		for _, w := range refusingWorkloads {
			t.Run(pipeline+"/"+w.Name, func(t *testing.T) {
				t.Parallel()
				wantRetryKeepsUp(t, pipeline, w, 1.6)
			})
		}
	}
}

// wantRetryKeepsUp compares Retry with a tuned limiter. maxRefused bounds the refused requests for each served one.
func wantRetryKeepsUp(t *testing.T, pipeline string, w workload, maxRefused float64) {
	t.Helper()
	for seed := range uint64(tries) {
		tuned := refusingRound(w, pipeline+withLimiter, 1+seed).runInBubble(t)
		assert.Equal(t, tuned.Counts[refusedPerServed], 0)

		got := refusingRound(w, pipeline+withRetry, 1+seed).runInBubble(t)
		ratio, failed, refused := got.PerSecond/tuned.PerSecond, got.Counts[percentFailed], got.Counts[refusedPerServed]
		t.Logf("%.2f of the tuned rate, %.1f %% failed, and %.1f refused per served", ratio, failed, refused)
		if ratio >= 0.85 && failed <= 2 && refused <= maxRefused {
			return
		}
	}
	t.Errorf("got no round with 0.85 of the tuned rate, at most 2 %% failed calls, and at most %v refused requests per served one", maxRefused)
}

// The manual says that an outbox keeps half its rate without a remedy, that the loop wins on many keys, and that Atomic catches up.
func TestRatesOnManyKeysOfAStoreThatRefuses(t *testing.T) {
	t.Parallel()
	tests := []struct {
		contender   string
		least, most float64 // Inputs a second.
	}{
		{"outbox", 4, 9},
		{"outbox" + withLimiter, 11, 14},
		{"outbox" + withRetry, 11, 14},
		{"loop", 17, 23},
		{"Atomic" + withRetry, 17, 23},
	}
	for _, tt := range tests {
		t.Run(tt.contender, func(t *testing.T) {
			t.Parallel()
			got := refusingRound(thousandKeys, tt.contender, 1).runInBubble(t).PerSecond
			t.Logf("%.1f inputs a second", got)
			if got < tt.least || got > tt.most {
				t.Errorf("got %.1f inputs a second, want %v to %v", got, tt.least, tt.most)
			}
		})
	}
}
