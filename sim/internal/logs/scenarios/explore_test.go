//go:build !race

// Exhaustive exploration has one goroutine running at a time, so the race detector would find
// nothing and cost a factor of five.

package scenarios_test

import (
	"flag"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/harness"
	"github.com/goferry/goferry/sim/internal/logs"
)

var full = flag.Bool("sim.full", false, "explore the larger instances as well")

// instances are small worlds. Each is explored with every interleaving of up to its preemptions, of
// which there are more with -sim.full.
func instances() []logs.Scenario {
	make := func(name string, faults, crashes, preemptions int, processes ...logs.Process) logs.Scenario {
		if *full {
			preemptions++
		}
		return logs.Scenario{Name: name, Retries: 1, Faults: faults, Crashes: crashes, Preemptions: preemptions, Processes: processes}
	}
	refusing := func(name string, faults, crashes, preemptions int, processes ...logs.Process) logs.Scenario {
		s := make(name, faults, crashes, preemptions, processes...)
		s.Refused = "a"
		return s
	}
	parking := func(name string, faults, crashes, preemptions int, processes ...logs.Process) logs.Scenario {
		s := refusing(name, faults, crashes, preemptions, processes...)
		s.Parks = true
		return s
	}
	one, two, sweeper, builder := process("w1", "a"), process("w2", "b"), process("s", ""), late("l", "")
	return []logs.Scenario{
		make("two writers and a sweeper", 0, 0, 3, one, two, sweeper),
		make("a fault", 1, 0, 2, one, two),
		make("a fault and a sweeper", 1, 0, 1, one, two, sweeper),
		make("a crash and a sweeper", 0, 1, 1, one, two, sweeper),
		make("replays and a fault", 1, 0, 1, process("w1", "ab", "a"), process("w2", "ba")),
		make("trims and a late view", 0, 0, 2, one, trimmer("t", "", ""), builder),
		make("trims, replays and a fault", 1, 0, 1, process("w1", "ab", "a"), trimmer("t", ""), late("l", "b")),
		make("trims and a crash", 0, 1, 1, one, trimmer("t", ""), sweeper),
		make("a late view", 0, 0, 3, one, two, builder),
		make("a late view and a crash", 0, 1, 2, one, late("l", "c", "")),
		make("a late view and a fault", 1, 0, 2, one, builder),
		make("an audit and a fault", 1, 0, 0, one, two, auditor("a", "")),
		make("an audit of a late view", 0, 0, 2, one, builder, lateAuditor("a", "", "")),
		make("an audit, trims and a sweeper", 0, 0, 1, process("w1", "a", "b"), trimmer("t", ""), sweeper, auditor("a", "")),
		refusing("an audit and a refused row", 0, 0, 1, one, sweeper, auditor("a", "", "")),
		make("two faults and a crash", 2, 1, 0, one, builder),
		make("two writers, a sweeper, a late view and a fault", 1, 0, 0, one, two, sweeper, builder),
		make("two writers, a sweeper, a late view and a crash", 0, 1, 0, one, two, sweeper, builder),
		refusing("a refused row and two sweepers", 0, 0, 2, one, sweeper, process("s2", "")),
		refusing("a refused row and a fault", 1, 0, 1, process("w1", "ab"), sweeper),
		refusing("a refused row, two writers and a crash", 0, 1, 0, one, two, sweeper),
		parking("a parked row and two writers", 0, 0, 1, one, two, process("s", "", "")),
		parking("a parked row, a fault and a crash", 1, 1, 0, one, process("s", "", "")),
	}
}

// TestExplore explores every instance. With -short each exploration is stopped early: that is for
// those who break the code on purpose and want to know soon whether it is noticed (laws UniqueIDs,
// DenseOffsets, MonotonicCheckpoints, DiscoverableBacklog, EveryViewTracked, RecordedSkips and
// AccurateAudits).
func TestExplore(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	seen := explore.Coverage{}
	t.Run("instances", func(t *testing.T) {
		for _, s := range instances() {
			t.Run(s.Name, func(t *testing.T) {
				t.Parallel()
				began := time.Now()
				mine := explore.Coverage{}
				count, failure := logs.Explore(s, harness.Search(1_000), mine)
				t.Logf("%v, %.1f s", count, time.Since(began).Seconds())
				harness.Explored(t, count, failure)
				mu.Lock()
				defer mu.Unlock()
				seen.Add(mine)
			})
		}
	})
	if unseen := seen.Unseen(situations()); len(unseen) > 0 && !testing.Short() {
		t.Errorf("never seen: %q", unseen)
	}
}
