package scenarios_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/harness"
	"github.com/goferry/goferry/sim/internal/logs"
)

// TestLogSimulation makes random histories of several writers and sweepers, some of which know only
// the late view, and of processes that trim the log (law SafeTrimming) or audit it
// (law AccurateAudits).
func TestLogSimulation(t *testing.T) {
	t.Parallel()
	made, seen := 0, explore.Coverage{}
	rapid.Check(t, func(t *rapid.T) {
		s := drawScenario(t)
		for range harness.PerScenario {
			if trace := logs.Run(s, harness.Drawn(t), seen); trace != nil {
				t.Fatal(trace)
			}
			made++
		}
	})
	harness.Enough(t, made, harness.Histories)
	if unseen := seen.Unseen(situations()); len(unseen) > 0 && made >= 5_000 {
		t.Errorf("never seen: %q", unseen)
	}
}

// drawScenario draws first what may happen at all. The simplest draws are the dullest.
func drawScenario(t *rapid.T) logs.Scenario {
	draw := func(what string, most int) int { return rapid.IntRange(0, most).Draw(t, what) }
	s := logs.Scenario{
		Retries:     draw("retries", 3),
		Faults:      draw("faults", 3),
		Crashes:     draw("crashes", 2),
		Preemptions: draw("preemptions", 5) - 1,
		Refused:     "ace"[:draw("refused", 3)],
		Parks:       rapid.Bool().Draw(t, "parks"),
	}
	for _, name := range []string{"p1", "p2", "p3", "p4"}[:1+draw("more processes", 3)] {
		p := logs.Process{Name: name, Late: draw("late", 2) == 2}
		p.Trims = !p.Late && draw("trims", 3) == 3
		p.Audits = !p.Trims && draw("audits", 4) == 4
		for range 1 + draw("more calls", 2) {
			if p.Trims || p.Audits {
				p.Calls = append(p.Calls, "")
				continue
			}
			// Any process may be given any input: clients ask again. An empty batch is a sweep.
			p.Calls = append(p.Calls, rapid.StringOfN(rapid.RuneFrom([]rune("abcde")), 0, 3, -1).Draw(t, "batch"))
		}
		s.Processes = append(s.Processes, p)
	}
	return s
}
