package scenarios_test

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/harness"
	"github.com/goferry/goferry/sim/internal/records"
	"github.com/goferry/goferry/sim/internal/store"
)

// TestProjectedWriterSimulation makes random histories of several processes and sweepers with a
// view of one object per record: throttling, outages, lost and late writes, panics, misrouted
// clients, resubmissions, leaving callers and crashes.
func TestProjectedWriterSimulation(t *testing.T) {
	t.Parallel()
	simulate(t, records.WholeRecord)
}

// TestPartialProjectionSimulation is the same for a view of one row per entry, with throttled, lost
// and late rows, refused clears and crashes between two rows.
func TestPartialProjectionSimulation(t *testing.T) {
	t.Parallel()
	simulate(t, records.Rows)
}

// TestFoldWriteSimulation is the same without a view.
func TestFoldWriteSimulation(t *testing.T) {
	t.Parallel()
	simulate(t, records.LogOnly)
}

func simulate(t *testing.T, layout records.Layout) {
	made, seen := 0, explore.Coverage{}
	rapid.Check(t, func(t *rapid.T) {
		c := records.NewChecker(drawScenario(t, layout))
		defer c.Close()
		for range harness.PerScenario {
			if c.Check(harness.Drawn(t)) != nil {
				t.Fatal(c.Trace())
			}
			made++
		}
		seen.Add(c.Coverage())
	})
	harness.Enough(t, made, harness.Histories)
	// Fewer may well have had no clear that panics.
	if unseen := seen.Unseen(records.Situations(layout)); len(unseen) > 0 && made >= 20_000 {
		t.Errorf("never seen: %q", unseen)
	}
}

// drawScenario draws a swarm: first what may happen at all in this history, so that some histories
// are all crashes and others all outages. The simplest draws are the dullest.
func drawScenario(t *rapid.T, layout records.Layout) records.Scenario {
	draw := func(what string, most int) int { return rapid.IntRange(0, most).Draw(t, what) }
	s := records.Scenario{
		Name:    layout.String(),
		Layout:  layout,
		Store:   store.Rules{Marker: store.Marker(draw("marker", 1))},
		Retries: draw("retries", 3),
		Limits: records.Limits{
			Faults:      draw("faults", 3),
			Kinds:       records.Faults(draw("kinds of fault", int(records.EveryFault))),
			Crashes:     draw("crashes", 2),
			Cancels:     draw("cancels", 1),
			Preemptions: draw("preemptions", 5) - 1,
		},
	}
	keys := []string{"k", "l"}[:1+draw("second key", 1)]
	key := func() string { return keys[draw("key", len(keys)-1)] }
	for _, name := range []string{"w1", "w2", "w3"}[:1+draw("more writers", 2)] {
		p := records.Process{Name: name}
		for range 1 + draw("more calls", 2) {
			// Any process may be given any key and any id: clients are misrouted and ask again. E
			// is always rejected.
			batch := rapid.StringOfN(rapid.RuneFrom([]rune("abcdE")), 1, 3, -1).Draw(t, "batch")
			p.Calls = append(p.Calls, records.Submit(key(), batch))
		}
		s.Processes = append(s.Processes, p)
	}
	sweepers := 0
	if layout != records.LogOnly {
		sweepers = draw("sweepers", 2)
	}
	for _, name := range []string{"s1", "s2"}[:sweepers] {
		s.Processes = append(s.Processes, records.Process{Name: name, Calls: []records.Call{records.Resume(key()), records.Resume(key())}})
	}
	switch draw("broken", 9) {
	case 8:
		s.Broken = []records.Broken{{Op: store.Put, Key: "k", Row: store.ID(draw("row", 3))}}
	case 9:
		s.Broken = []records.Broken{{Op: store.Op(draw("operation", int(store.Clear))), Key: "k"}}
	}
	return s
}
