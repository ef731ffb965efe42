package sharedkey

import (
	"math"
	"testing"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

// noMaximum is the upper bound of a ratio that needs none.
const noMaximum = math.MaxFloat64

// poolRound returns a round that is long enough to compare rates within a few percent.
func poolRound(w workload, contender string) round {
	return round{workload: w, Contender: contender, Seed: 1, Attempts: 600}
}

// againstPoolAdvice plays w with the advice for pools, and with another contender. No call of the first may fail.
func againstPoolAdvice(t *testing.T, w workload, contender string) (pools, other load.Sample) {
	t.Helper()
	pools = runner.InBubble(t, poolRound(w, withPoolAdvice))
	assert.Equal(t, pools.Errors, 0)

	return pools, runner.InBubble(t, poolRound(w, contender))
}

// The bounds are a little below the published ratios, because one short round varies more than their medians.
func TestTheAdviceForPoolsRaisesTheirRate(t *testing.T) {
	t.Parallel()

	tests := []struct {
		row, against string
		least        float64
	}{
		{"fold / 2 pools", byHandWithPause, 0.9},
		{"fold / 3 pools", byHandWithPause, 0.9},
		{"fold / 8 pools", byHandWithPause, 0.9},
		{"fold / 3 pools + 1 quiet", byHandWithPause, 0.85},
		{"outbox / 2 pools", withAdvice, 1.5},
		{"outbox / 3 pools", withAdvice, 1.5},
		{"outbox / 8 pools", withAdvice, 1.5},
		{"outbox / 3 pools + 1 quiet", withAdvice, 1.5},
		{"outbox+Atomic / 3 pools", withAdvice, 1.4},
	}
	for _, tt := range tests {
		t.Run(tt.row, func(t *testing.T) {
			t.Parallel()
			pools, other := againstPoolAdvice(t, sharedLoads.named(tt.row), tt.against)

			checkShare(t, "the ratio of the rates", pools.PerSecond/other.PerSecond, tt.least, noMaximum)
		})
	}
}

func TestTheAdviceForPoolsHoldsOnOtherStores(t *testing.T) {
	t.Parallel()

	stores := map[string]func(*workload){
		"lost replies":      func(w *workload) { w.LostReplies = 0.1 },
		"attempts of 10 ms": func(w *workload) { w.Attempt = 10 * time.Millisecond },
		"attempts of 2 s":   func(w *workload) { w.Attempt = slowAttempt },
	}
	for name, change := range stores {
		for _, pipeline := range []string{aFold, anOutbox, anAtomicOutbox} {
			t.Run(name+"/"+pipeline, func(t *testing.T) {
				t.Parallel()
				w := poolsOf(pipeline, 3)
				change(&w)
				pools, usual := againstPoolAdvice(t, w, withAdvice)

				checkShare(t, "the ratio of the rates", pools.PerSecond/usual.PerSecond, 1.35, noMaximum)
			})
		}
	}
}

// A call's duration includes its retries, so a few conflicts exceed the GatherBelow that suits a single process.
func TestPoolsLoseTheirGainWithAShortGatherBelow(t *testing.T) {
	t.Parallel()
	r := poolRound(poolsOf(aFold, 3), withPoolAdvice)
	long := runner.InBubble(t, r)

	r.deviate = func(s *settings) { s.lanes.GatherBelow = 3 * r.Attempt }
	short := runner.InBubble(t, r)

	checkShare(t, "the ratio of the rates", short.PerSecond/long.PerSecond, 0, 0.75)
}

func TestPoolsFailCallsWithShortPausesAndFewRetries(t *testing.T) {
	t.Parallel()
	skipIfShort(t)

	r := poolRound(poolsOf(anOutbox, 8), withPoolAdvice)
	r.Attempts = 2000
	r.deviate = func(s *settings) {
		s.retry = schedule.Spaced(r.Attempt/4).JitteredBetween(0, 1).And(schedule.Recurs(30))
	}

	if percentFailed(t, r) == 0 {
		t.Error("no call has failed with 30 retries, so the advice may not need more")
	}
}

func TestLimitTheAdviceForPoolsStarvesAFarProcess(t *testing.T) {
	t.Parallel()
	skipIfShort(t)

	w := sharedLoads.named("outbox / 2 pools + 1 far")
	w.OthersFaster = 3 // At twice the distance, a call fails too rarely for a short round.
	assert.Equal(t, percentFailed(t, poolRound(w, withAdvice)), 0)

	if percentFailed(t, poolRound(w, withPoolAdvice)) == 0 {
		t.Error("no call has failed, so the manual is out of date")
	}
}

func TestLimitTheAdviceForPoolsSpendsMoreRequests(t *testing.T) {
	t.Parallel()
	pools, usual := againstPoolAdvice(t, poolsOf(aFold, 3), withAdvice)

	checkShare(t, "the ratio of the requests", pools.Counts[requestsPerInput]/usual.Counts[requestsPerInput], 1.5, 2.5)
}

func TestLimitTheAdviceForPoolsSuitsNoOtherLoad(t *testing.T) {
	t.Parallel()
	skipIfShort(t)

	t.Run("workers with other work", func(t *testing.T) {
		w := poolsOf(anOutbox, 3)
		w.Work = 2 * w.Attempt
		pools, usual := againstPoolAdvice(t, w, withAdvice)

		checkShare(t, "the ratio of the rates", pools.PerSecond/usual.PerSecond, 0.65, 0.9)
	})

	t.Run("independent callers", func(t *testing.T) {
		pools, usual := againstPoolAdvice(t, sharedLoads.named("outbox / 200ms / 3"), withAdvice)

		checkShare(t, "the ratio of the p99 waits", float64(pools.P99)/float64(usual.P99), 1.3, noMaximum)
	})

	for _, pipeline := range []string{aSecondObject, anAtomicView} {
		t.Run("a slow view/"+pipeline, func(t *testing.T) {
			w := poolsOf(pipeline, 3)
			w.View = slowView
			pools, usual := againstPoolAdvice(t, w, withAdvice)

			checkShare(t, "the ratio of the rates", pools.PerSecond/usual.PerSecond, 0.9, 1.3)
		})
	}
}

func TestASingleProcessGetsTheSameAdviceForAPool(t *testing.T) {
	t.Parallel()
	pool := advise(poolAttempt, 0, 1, 100, true)
	usual := advise(poolAttempt, 0, 1, 100, false)

	assert.Equal(t, pool.lanes.GatherBelow, usual.lanes.GatherBelow)
	assert.Equal(t, pool.deadline, usual.deadline)
}

// A lone caller shares no batch and meets no conflict. An outbox's sweeper adds a listing about once a second.
func TestRequestsPerInputOfALoneCaller(t *testing.T) {
	t.Parallel()

	for _, pipeline := range []string{aFold, anOutbox, anAtomicOutbox} {
		w := workload{Pipeline: pipeline, Attempt: 10 * time.Millisecond, Processes: 1, Callers: 1}
		got := playWithoutFailures(t, w, withAdvice)

		want := float64(pipelines[pipeline].requests)
		checkShare(t, pipeline, got.Counts[requestsPerInput], want, want+0.05)
	}
}
