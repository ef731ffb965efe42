package scenarios_test

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/gallery"
	"github.com/goferry/goferry/sim/internal/harness"
	"github.com/goferry/goferry/sim/internal/records"
)

// The simulation is only worth what its harness is. These tests are about the harness itself.

func TestReplayMakesTheSameTrace(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s := drawScenario(t, records.Rows)
		want := records.Run(s, harness.Drawn(t))
		got := records.Run(s, explore.Replay(want.Schedule))
		if got.String() != want.String() {
			t.Fatalf("got\n%v\nwant\n%v", got, want)
		}
		if !reflect.DeepEqual(got.Schedule, want.Schedule) {
			t.Fatalf("got %v, want %v", got.Schedule, want.Schedule)
		}
	})
}

// TestChooserMayPanic abandons a run, as rapid does, and uses the world again.
func TestChooserMayPanic(t *testing.T) {
	t.Parallel()
	s := flags(records.WholeRecord)
	s.Processes = []records.Process{writer("w1", "a"), writer("w2", "b")}
	s.Limits.Preemptions = explore.Unbounded
	c := records.NewChecker(s)
	defer c.Close()
	for after := range 4 {
		assert.Panics(t, "enough", func() {
			c.Check(explore.Func(func(n int) int {
				if after--; after < 0 {
					panic("enough")
				}
				return n - 1
			}))
		})
	}
	if v := c.Check(explore.Replay(nil)); v != nil {
		t.Errorf("got %v, want no law broken", v)
	}
}

func TestScenarioMustMakeSense(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		s    records.Scenario
	}{
		{"no processes", records.Scenario{}},
		{"nothing to resume", records.Scenario{Layout: records.LogOnly, Processes: []records.Process{sweeper("s", 1)}}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			assert.Panics(t, "world: Scenario.Processes", func() { records.NewChecker(test.s) })
		})
	}
}

// TestUnseen explores a world without faults, which Unseen must list.
func TestUnseen(t *testing.T) {
	t.Parallel()
	s := flags(records.WholeRecord)
	s.Processes = []records.Process{writer("w1", "a")}
	unseen := records.Explore(s, explore.Search{}).Coverage.Unseen(records.Situations(records.WholeRecord))
	for _, want := range []string{"commit delayed", "read fails", "project conflict", "crash at commit", "replay found pending"} {
		if !slices.Contains(unseen, want) {
			t.Errorf("got %q, want it to list %q", unseen, want)
		}
	}
	if slices.Contains(unseen, "answer projected") {
		t.Error("answer projected was seen")
	}
}

// TestRandomHistoriesNotice has every rule that is switched off noticed by chance alone, too.
func TestRandomHistoriesNotice(t *testing.T) {
	t.Parallel()
	const seed, enough = 1, 100_000
	for _, v := range gallery.Variants() {
		t.Run(v.Name, func(t *testing.T) {
			t.Parallel()
			rng := rand.New(rand.NewPCG(seed, 0))
			c := records.NewChecker(v.Scenario)
			defer c.Close()
			for n := range enough {
				if broken := c.Check(explore.Func(rng.IntN)); broken != nil {
					t.Logf("seed %d, history %d: %v", seed, n+1, broken)
					return
				}
			}
			t.Errorf("seed %d: nothing noticed in %d histories", seed, enough)
		})
	}
}

// FuzzHistories lets the fuzzer choose, a byte for each choice:
//
//	go test ./sim/internal/records/scenarios -fuzz FuzzHistories -fuzzminimizetime 1x
func FuzzHistories(f *testing.F) {
	s := flags(records.Rows)
	s.Retries = 1
	s.Limits = records.Limits{Faults: 3, Kinds: records.EveryFault, Crashes: 2, Cancels: 1, Preemptions: explore.Unbounded}
	s.Processes = []records.Process{writer("w1", "ab", "a"), writer("w2", "c", "bD"), sweeper("s", 2)}
	f.Add([]byte{0, 1, 2, 3, 4, 5, 6, 7})
	f.Fuzz(func(t *testing.T, choices []byte) {
		trace := records.Run(s, explore.Func(func(n int) int {
			if len(choices) == 0 {
				return 0
			}
			choice := int(choices[0]) % n
			choices = choices[1:]
			return choice
		}))
		if trace.Violation != nil {
			t.Fatal(trace)
		}
	})
}
