package gallery

import (
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/records"
)

// Story is a situation that the two writes are there for, told by a script.
type Story struct {
	Name      string
	Layout    records.Layout
	Retries   int
	Processes []records.Process
	Script    explore.Script
	// Want has what the calls return, in the order in which they begin, and then the view.
	Want []string
}

// Scenario is the world of the story, in which anything may happen.
func (s Story) Scenario() records.Scenario {
	return records.Scenario{
		Name: s.Name, Layout: s.Layout, Retries: s.Retries, Processes: s.Processes,
		Limits: records.Limits{Faults: 9, Kinds: records.EveryFault, Crashes: 9, Preemptions: explore.Unbounded},
	}
}

// Stories are all of them.
func Stories() []Story {
	return []Story{
		{
			Name:      "a sweeper finishes a refused projection, and a late second one is refused",
			Processes: []records.Process{Writer("w1", "a"), Sweeper("s", 1)},
			Script:    explore.Script{"w1 project delayed", "w1 project refused", "s read", "s project"},
			Want:      []string{"w1: a committed", "s: nothing pending", "[a]"},
		},
		{
			Name:      "a late projection lands before the sweeper's",
			Processes: []records.Process{Writer("w1", "a"), Sweeper("s", 1)},
			Script:    explore.Script{"w1 project delayed", "s read", "w1's project lands", "s project", "w1 read"},
			Want:      []string{"w1: a projected", "s: resume failed: projected: resume: project \"k\": conflict: the record is not the one that was read", "[a]"},
		},
		{
			Name:      "a commit whose answer is lost is found by the retry",
			Retries:   1,
			Processes: []records.Process{Writer("w1", "a")},
			Script:    explore.Script{"w1 commit answer lost", "w1 read", "w1 project"},
			Want:      []string{"w1: a projected", "[a]"},
		},
		{
			Name:      "a retry does not reorder a batch",
			Retries:   1,
			Processes: []records.Process{{Name: "w1", Calls: []records.Call{records.Submit("k", "Ab").Needing("b")}}},
			Script:    explore.Script{"w1 commit answer lost", "w1 read", "w1 project"},
			Want:      []string{"w1: a projected (rejected), b projected", "[b]"},
		},
		{
			Name:      "a late commit makes the retry conflict, and is found by the next",
			Retries:   2,
			Processes: []records.Process{Writer("w1", "a")},
			Script:    explore.Script{"w1 commit delayed", "w1 read", "w1's commit lands", "w1 commit", "w1 read", "w1 project"},
			Want:      []string{"w1: a projected", "[a]"},
		},
		{
			Name:      "a throttled commit fails the call, and the client asks again",
			Processes: []records.Process{Writer("w1", "a", "a")},
			Script:    explore.Script{"w1 commit refused"},
			Want: []string{
				"w1: failed: fold: write (attempts: 1): commit \"k\": refused: injected", "w1: a projected", "[a]",
			},
		},
		{
			Name:      "a crash between the writes, and the client's retry finishes the projection",
			Processes: []records.Process{Writer("w1", "a", "a")},
			Script:    explore.Script{"w1 commit", "w1 crashes", "w1 read", "w1 project"},
			Want:      []string{"w1: nothing", "w1: a projected", "[a]"},
		},
		{
			Name:      "a crash between the writes, and the key's next batch finishes the projection",
			Processes: []records.Process{Writer("w1", "a"), Writer("w2", "b")},
			Script:    explore.Script{"w1 commit", "w1 crashes", "w2 project"},
			Want:      []string{"w1: nothing", "w2: b projected", "[a b]"},
		},
		{
			Name:      "views go down for a while, and the sweeper finishes what was committed meanwhile",
			Processes: []records.Process{Writer("w1", "a", "b"), Sweeper("s", 1)},
			Script:    explore.Script{"w1 project outage begins", "w1 project", "w1 commit", "w1 project", "w1 project", "outages end", "s read"},
			Want:      []string{"w1: a committed", "w1: b committed", "s: nothing pending", "[a b]"},
		},
		{
			Name:      "misrouted clients meet at one key",
			Retries:   1,
			Processes: []records.Process{Writer("w1", "a"), Writer("w2", "b")},
			Script:    explore.Script{"w1 read", "w2 read", "w2 commit", "w2 project", "w1 commit", "w1 read"},
			Want:      []string{"w1: a projected", "w2: b projected", "[b a]"},
		},
		{
			Name:      "a throttled row is answered on its own, the sweeper writes it alone",
			Layout:    records.Rows,
			Processes: []records.Process{Writer("w1", "abc"), Sweeper("s", 1)},
			Script:    explore.Script{"w1 put b refused", "w1 put c", "s read", "s put b", "s clear"},
			Want:      []string{"w1: a projected, b committed, c projected", "s: nothing pending", "[a c b]"},
		},
		{
			Name:      "a row that the sweeper wrote first is not written again",
			Layout:    records.Rows,
			Processes: []records.Process{Writer("w1", "a"), Sweeper("s", 1)},
			Script:    explore.Script{"w1 commit", "s read", "s missing", "s put a", "w1 missing", "s clear", "w1 clear", "w1 read"},
			Want:      []string{"w1: a projected", "s: nothing pending", "[a]"},
		},
		{
			Name:      "a crash between two rows",
			Layout:    records.Rows,
			Processes: []records.Process{Writer("w1", "abc"), Sweeper("s", 1)},
			Script:    explore.Script{"w1 put a", "w1 crashes", "s put b", "s put c", "s clear"},
			Want:      []string{"w1: nothing", "s: nothing pending", "[a b c]"},
		},
		{
			Name:      "a stale clear is refused, and the newer batch clears",
			Layout:    records.Rows,
			Processes: []records.Process{Writer("w1", "a"), Writer("w2", "b")},
			Script:    explore.Script{"w1 put a", "w2 read", "w2 commit", "w1 clear", "w2 missing", "w2 put b", "w2 clear", "w1 read"},
			Want:      []string{"w1: a projected", "w2: b projected", "[a b]"},
		},
		{
			Name:      "one row is down for a while",
			Layout:    records.Rows,
			Processes: []records.Process{Writer("w1", "ab"), Sweeper("s", 2)},
			Script:    explore.Script{"w1 put a outage begins", "s read", "s put a", "outages end", "s read"},
			Want:      []string{"w1: a committed, b projected", "s: still pending: map[a:put \"k\": refused: injected]", "s: nothing pending", "[b a]"},
		},
	}
}
