package sharedkey

import (
	"testing"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/internal/assert"
)

// playWithoutFailures plays a short round of w, in which no call may fail.
func playWithoutFailures(t *testing.T, w workload, contender string) load.Sample {
	t.Helper()
	got := runner.InBubble(t, round{workload: w, Contender: contender, Seed: 1, Attempts: 150})

	assert.Equal(t, got.Errors, 0)
	assert.Equal(t, got.Counts[notInView], 0)
	return got
}

func checkShare(t *testing.T, what string, got, least, most float64) {
	t.Helper()
	if got < least || got > most {
		t.Errorf("%s: got %.2f, want %v to %v", what, got, least, most)
	}
}

func TestAPoolGetsTheLimitOnlyIfItsLaneGathers(t *testing.T) {
	t.Parallel()
	for _, pipeline := range []string{aFold, aGuessingFold, aWholeRecord, anOutbox, anAtomicOutbox} {
		t.Run(pipeline, func(t *testing.T) {
			t.Parallel()
			w := slowLoads.named(pipeline + " / pool")
			share := func(contender string) float64 { return playWithoutFailures(t, w, contender).PerSecond / w.limit() }

			checkShare(t, withoutGathering, share(withoutGathering), 0.4, 0.6)
			checkShare(t, withGathering, share(withGathering), 0.85, 1.15)
			checkShare(t, byHandWithPause, share(byHandWithPause), 0.85, 2) // It makes fewer requests than an outbox.
		})
	}
}

func TestIndependentCallersGainNothing(t *testing.T) {
	t.Parallel()
	for _, pipeline := range []string{aFold, aGuessingFold, aWholeRecord, anOutbox} {
		t.Run(pipeline, func(t *testing.T) {
			t.Parallel()
			w := slowLoads.named(pipeline + " / independent")
			with := playWithoutFailures(t, w, withGathering)
			without := playWithoutFailures(t, w, withoutGathering)

			assert.Equal(t, with.Counts[allCalls], without.Counts[allCalls])
			checkShare(t, "the ratio of the waits", float64(with.P50)/float64(without.P50), 0.85, 1.15)
		})
	}
}

// A lane gathers only after calls that took less than a quarter of BatchTimeout, which the advice also sets.
func TestTheAdviceLetsALaneGatherAtEachSpeed(t *testing.T) {
	t.Parallel()
	for _, attempt := range []time.Duration{20 * time.Millisecond, slowAttempt, 20 * time.Second} {
		w := workload{Pipeline: aFold, Attempt: attempt, Processes: 1, Callers: 8, Work: briefWork}

		checkShare(t, w.name(), playWithoutFailures(t, w, withAdvice).PerSecond/w.limit(), 0.85, 1.15)
	}
}

func TestCheckFindsAStaleView(t *testing.T) {
	t.Parallel()
	remote := &store{body: encodeCount(2), view: view{count: 1}}

	assert.ErrorContains(t, remote.checkView(), "the view is")
}
