package sharedkey

import (
	"fmt"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/goferry/goferry/internal/assert"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const slowAttempt = 2 * time.Second

// percentFailed plays r, logs its figures, and returns the share of its calls that have failed.
func percentFailed(t *testing.T, r round) float64 {
	t.Helper()
	got := runner.InBubble(t, r)

	failed := 100 * float64(got.Errors) / got.Counts[allCalls]
	t.Logf("%s: %.2f %% of %.0f calls failed, median %s s, longest %s s", r.Contender, failed, got.Counts[allCalls],
		twoDigits(got.P50.Seconds()), inSeconds(got.Counts[longestWait]))
	return failed
}

func advised(w workload, attempts int) round {
	return round{workload: w, Contender: withAdvice, Seed: 1, Attempts: attempts}
}

func skipIfShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("the rounds take several seconds")
	}
}

// If no call fails, no batcher can fail fewer.
func TestTheAdviceFailsNoCallOfTheTables(t *testing.T) {
	t.Parallel()
	for _, s := range sharedLoads {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			assert.Equal(t, percentFailed(t, advised(s.workload, 150)), 0)
		})
	}
}

func TestCallsFailWithoutTheAdvice(t *testing.T) {
	t.Parallel()
	for _, pipeline := range []string{aFold, anOutbox} {
		r := advised(workload{Pipeline: pipeline, Attempt: slowAttempt, Processes: 8, Rate: inputsPerAttempt}, 600)
		r.Contender = withDefaults

		if percentFailed(t, r) == 0 {
			t.Errorf("%s: no call has failed with the defaults, so the load does not test the advice", pipeline)
		}
	}
}

// Without Linger, the pool that has just committed keeps winning, and the callers of the other reach their deadline.
func TestPoolsFailCallsWithoutLinger(t *testing.T) {
	t.Parallel()
	r := advised(sharedLoads.named("outbox / 2 pools"), 300)
	r.OthersFaster = 3 // Between equal processes a call fails too rarely for a short round.
	assert.Equal(t, percentFailed(t, r), 0)

	for _, gatherBelow := range []time.Duration{0, 3 * r.Attempt} {
		r.deviate = func(s *settings) {
			s.lanes.Linger = 0
			s.lanes.GatherBelow = gatherBelow
		}
		if percentFailed(t, r) == 0 {
			t.Errorf("GatherBelow %v: no call has failed, so the manual is out of date", gatherBelow)
		}
	}
}

func TestTheAdviceHoldsOnOtherLoads(t *testing.T) {
	t.Parallel()
	skipIfShort(t)

	loads := map[string]workload{
		"one caller each":   {Callers: 1},
		"16 callers each":   {Callers: 16},
		"a pool and others": {Callers: 16, Work: briefWork, Rate: inputsPerAttempt},
		"rare inputs":       {Rate: 0.1},
		"ten per attempt":   {Rate: 10},
		"16 per attempt":    {Rate: 16}, // With three processes, an outbox just keeps its default limits.
		"a slower process":  {Rate: inputsPerAttempt, OthersFaster: 3},
		"lost replies":      {Rate: inputsPerAttempt, LostReplies: 0.1},
	}
	views := map[string]time.Duration{aFold: 0, anOutbox: 0, aSecondObject: slowView, anAtomicView: slowView}

	for name, w := range loads {
		for pipeline, view := range views {
			for _, processes := range []int{1, 2, 3, 8} {
				r := advised(w, 200)
				r.Pipeline, r.Attempt, r.View, r.Processes = pipeline, slowAttempt, view, processes

				t.Run(name+"/"+r.name(), func(t *testing.T) {
					t.Parallel()
					assert.Equal(t, percentFailed(t, r), 0)
				})
			}
		}
	}
}

// An outbox needs a larger MaxRequest for this load, but the batcher needs no setting.
func TestTheBatcherFailsNoCallWithLargeBatches(t *testing.T) {
	t.Parallel()
	skipIfShort(t)

	r := advised(workload{Pipeline: anOutbox, Attempt: slowAttempt, Processes: 3, Rate: 70}, 150)
	r.Contender = byHand
	assert.Equal(t, percentFailed(t, r), 0)
}

// Instances with one input each batch nothing, and Linger only delays them.
func TestLimitShortLivedInstances(t *testing.T) {
	t.Parallel()
	skipIfShort(t)

	tests := []struct {
		rate        float64 // Inputs per attempt.
		least, most float64 // The percentage of failed calls.
	}{{0.5, 0, 1}, {1, 0, 3}, {4, 15, 100}}
	for _, tt := range tests {
		for _, pipeline := range []string{aFold, anOutbox} {
			t.Run(fmt.Sprint(pipeline, " at ", tt.rate), func(t *testing.T) {
				t.Parallel()
				r := advised(workload{Pipeline: pipeline, Attempt: slowAttempt, Processes: 1, Rate: tt.rate, ShortLived: true}, 500)
				r.deviate = func(s *settings) {
					*s = advise(slowAttempt, 0, 3, 0, false)
					s.lanes.Linger = 0
				}

				if got := percentFailed(t, r); got < tt.least || got > tt.most {
					t.Errorf("got %.1f %% failed calls, want %v to %v", got, tt.least, tt.most)
				}
			})
		}
	}
}

func TestCheckFindsWrongResults(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		count         int
		rows, answers map[string]int
	}{
		"an input applied twice":  {2, map[string]int{"a": 0}, nil},
		"a lost update":           {2, map[string]int{"a": 0, "b": 0}, nil},
		"a wrong answer":          {1, map[string]int{"a": 0}, map[string]int{"a": 1}},
		"an answer without a row": {1, map[string]int{"a": 0}, map[string]int{"b": 0}},
	}
	for name, tt := range tests {
		remote := &store{body: encodeCount(tt.count), rows: tt.rows}
		if remote.check(tt.answers) == nil {
			t.Errorf("%s: got no error", name)
		}
	}
}
