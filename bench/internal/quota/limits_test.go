package quota

import "testing"

// Law BurstsRaiseNoLimit: without the hold of the ferry's window, busy keys get about half the rate, and calls
// on many keys fail.
func TestRetryKeepsUpUnderWindowsOfASecond(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("the rounds take several seconds")
	}

	for _, s := range []server{fixedWindowServer, slidingWindowServer} {
		for _, load := range []workload{twentyKeys, thousandKeys, job} {
			w := load.on(s)
			t.Run(w.Name, func(t *testing.T) {
				t.Parallel()
				wantRetryKeepsUp(t, "outbox", w, 2)
			})
		}
	}
}

// The manual says that only a limiter suits a store that counts its refusals.
func TestRetryLocksItselfOutIfRefusalsCount(t *testing.T) {
	t.Parallel()
	for _, s := range []server{countingServer, banningServer} {
		t.Run(string(s), func(t *testing.T) {
			t.Parallel()
			w := thousandKeys.on(s)

			retrying := limitRound(w, "outbox"+withRetry, 1).runInBubble(t).Counts[percentFailed]
			limited := limitRound(w, "outbox"+withLimiter, 1).runInBubble(t).Counts[percentFailed]

			if retrying < 90 || limited > 2 {
				t.Errorf("got %.0f %% failed calls with Retry and %.0f %% with a limiter, want at least 90 and at most 2", retrying, limited)
			}
		})
	}
}
