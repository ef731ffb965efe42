package quota

import (
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// The manual names each of these harms, and what avoids it.
func TestEachHarmOfRetryHasARemedy(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("the scenes take several seconds")
	}

	tests := []struct {
		scene            string
		remedy           string
		harmed, remedied float64 // The least figure with Retry alone, and the most with the remedy.
	}{
		{"Beside a tenant at 125 % of its quota", remediedOutbox, 2, 0},
		{"Beside a tenant's job", remediedOutbox, 40, 0},
		{"A throttled view behind a ferry", remediedOutbox, 90, 0},
		{"Listings that scan", remediedOutbox, 3, 1},
		{"The same with throttled reads", plainOutbox, 15, 10},
		{"A repair beside throttled rows", remediedOutbox, 60, 15},
		{"A job that is always refused", remediedOutbox, 180, 60},
	}
	for _, tt := range tests {
		t.Run(tt.scene, func(t *testing.T) {
			t.Parallel()
			s := assert.Value(sceneNamed(tt.scene))

			for seed := range uint64(tries) {
				harmed := refusingRound(s.workload(), retryingOutbox, 1+seed).runInBubble(t).Counts[s.figure]
				remedied := refusingRound(s.workload(), tt.remedy, 1+seed).runInBubble(t).Counts[s.figure]
				t.Logf("%s: %.1f, and %.1f with the remedy", s.figure, harmed, remedied)
				if harmed >= tt.harmed && remedied <= tt.remedied {
					return
				}
			}
			t.Errorf("got no round with at least %v, and at most %v with the remedy", tt.harmed, tt.remedied)
		})
	}
}
