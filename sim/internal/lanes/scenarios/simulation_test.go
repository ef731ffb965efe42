package scenarios_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/harness"
	"github.com/goferry/goferry/sim/internal/lanes"
	"github.com/goferry/goferry/sim/internal/store"
)

// TestLanesSimulation makes random histories of two processes with lanes over one store: misrouted
// clients that submit what others do, callers that leave, refusals, lost answers, panics and ends
// of goroutines, timeouts, and Close.
func TestLanesSimulation(t *testing.T) {
	t.Parallel()
	made, seen := 0, explore.Coverage{}
	rapid.Check(t, func(t *rapid.T) {
		s := drawScenario(t)
		rapid.SyncTest(t, func(t *rapid.T) {
			for range harness.PerScenario {
				if trace := lanes.Run(s, harness.Drawn(t), seen); trace.Violation != nil {
					t.Fatal(trace)
				}
				made++
			}
		})
	})
	harness.Enough(t, made, harness.Histories)
	if unseen := seen.Unseen(lanes.Situations("p", "q")); len(unseen) > 0 && made >= 5_000 {
		t.Errorf("never seen: %q", unseen)
	}
}

// drawScenario draws a swarm: first what may happen at all. The simplest draws are the dullest. No
// duration is a multiple of another.
func drawScenario(t *rapid.T) lanes.Scenario {
	draw := func(what string, most int) int { return rapid.IntRange(0, most).Draw(t, what) }
	small := func(what string) int { return rapid.SampledFrom([]int{0, 1, 2, 3, 5}).Draw(t, what) }
	span := func(what string, spans ...time.Duration) time.Duration { return rapid.SampledFrom(spans).Draw(t, what) }
	s := lanes.Scenario{
		Name:    "drawn",
		LogOnly: draw("view", 1) == 0,
		Retries: draw("retries", 2),
		Pause:   span("Pause", 0, 11*ms+613*time.Microsecond),
		Config: ferry.Config{
			MaxBatch:        small("MaxBatch"),
			MaxQueued:       small("MaxQueued"),
			MaxQueuedPerKey: small("MaxQueuedPerKey"),
			MaxInFlight:     small("MaxInFlight"),
			Linger:          span("Linger", 0, 7*ms+11*time.Microsecond),
			Overflow:        ferry.Overflow(span("Overflow", 0, time.Duration(ferry.Wait), 13*ms+101*time.Microsecond)),
			BatchTimeout:    span("BatchTimeout", 0, 17*ms+977*time.Microsecond),
			CancelGrace:     5*ms + 331*time.Microsecond,
		},
		Limits: lanes.Limits{
			Faults:      draw("faults", 2),
			Kinds:       lanes.Faults(draw("kinds of fault", int(lanes.EveryFault))),
			Cancels:     draw("cancels", 2),
			Ticks:       draw("ticks", 6),
			Closes:      draw("closes", 1),
			Preemptions: draw("preemptions", 5) - 1,
		},
	}
	for range 2 + draw("more callers", 6) {
		s.Callers = append(s.Callers, lanes.Caller{
			Process: []string{"p", "q"}[draw("process", 1)],
			Key:     []string{"k", "l", "m", "n"}[draw("key", 3)],
			ID:      store.ID(draw("input", 4)),
		})
	}
	return s
}
