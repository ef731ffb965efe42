package scenarios_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim/internal/explore"
	"github.com/goferry/goferry/sim/internal/harness"
	"github.com/goferry/goferry/sim/internal/lanes"
	"github.com/goferry/goferry/sim/internal/store"
)

// The simulation is only worth what its harness is. These tests are about the harness itself.

func TestReplayMakesTheSameTrace(t *testing.T) {
	t.Parallel()
	checked := 0
	rapid.Check(t, func(t *rapid.T) {
		if checked++; checked%10 != 0 {
			return
		}
		s := drawScenario(t)
		rapid.SyncTest(t, func(t *rapid.T) {
			want := lanes.Run(s, harness.Drawn(t), nil)
			got := lanes.Run(s, explore.Replay(want.Schedule), nil)
			if got.String() != want.String() {
				t.Fatalf("got\n%v\nwant\n%v", got, want)
			}
		})
	})
}

// A chooser that panics, as rapid's does, leaves nothing behind in the bubble, whenever it does.
func TestChooserMayPanic(t *testing.T) {
	t.Parallel()
	s := lanes.Scenario{Callers: lanes.Callers("p k a", "p k b", "q k c"), Limits: lanes.Limits{Closes: 1, Preemptions: explore.Unbounded}}
	last := func(n int) int { return n - 1 }
	second := func(n int) int { return 1 }
	synctest.Test(t, func(t *testing.T) {
		for _, choose := range []explore.Func{last, second} {
			for after := range 3 {
				assert.Panics(t, "enough", func() {
					left := after
					lanes.Run(s, explore.Func(func(n int) int {
						if left--; left < 0 {
							panic("enough")
						}
						return choose(n)
					}), nil)
				})
			}
		}
	})
}

func TestScenarioMustMakeSense(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name, field string
		make        func()
	}{
		{"no callers", "Scenario.Callers", func() { lanes.Run(lanes.Scenario{}, explore.Replay(nil), nil) }},
		{"a caller of two words", "Callers", func() { lanes.Callers("p k") }},
		{"a caller with a capital", "Callers", func() { lanes.Callers("p k A") }},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { assert.Panics(t, "lanes: "+test.field, test.make) })
	}
}

// TestScripts has stories whose ends are known: what the callers are told, and that each step was
// on offer.
func TestScripts(t *testing.T) {
	t.Parallel()
	const wait = explore.Unbounded
	tests := []struct {
		name   string
		s      lanes.Scenario
		script explore.Script
		told   []string
	}{
		{"two processes conflict", lanes.Scenario{Retries: 1, Callers: lanes.Callers("p k a", "q k b"), Limits: lanes.Limits{Preemptions: wait}},
			[]string{"p's caller k a arrives", "q's caller k b arrives", "p read k", "q read k", "q commit k", "p commit k", "p read k", "p commit k"},
			[]string{"k b: committed at 0", "k a: committed at 1"}},
		{"a panic, then another", lanes.Scenario{Callers: lanes.Callers("p k a", "p k b"), Limits: lanes.Limits{Faults: 1, Kinds: lanes.Panic, Preemptions: wait}},
			[]string{"p's caller k a arrives", "p's caller k b arrives", "p read k panics", "p read k"},
			[]string{"k a: ferry: key \"k\": outcome unknown: panic: injected", "k b: committed at 0"}},
		{"one leaves in flight, one leaves queued", lanes.Scenario{Callers: lanes.Callers("p k a", "p k b", "p k c"), Limits: lanes.Limits{Cancels: 2, Preemptions: wait}},
			[]string{"p's caller k a arrives", "p's caller k b arrives", "p's caller k c arrives", "p's caller k a leaves", "p's caller k b leaves"},
			[]string{"k a: ferry: key \"k\": outcome unknown: context canceled", "k b: ferry: key \"k\": not sent: context canceled", "k c: committed at 1"}},
		{"Close gives up", lanes.Scenario{Callers: lanes.Callers("p k a", "p k b"), Config: ferry.Config{CancelGrace: ms}, Limits: lanes.Limits{Closes: 1, Ticks: 1, Preemptions: wait}},
			[]string{"p's caller k a arrives", "p's caller k b arrives", "p closes", "p's Close gives up", "time passes"},
			[]string{"k b: ferry: key \"k\": not sent: ferry: closed", "k a: ferry: key \"k\": outcome unknown: ferry: the batch call has not returned"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			test.s.LogOnly = true
			var trace *lanes.Trace
			synctest.Test(t, func(*testing.T) { trace = lanes.Run(test.s, &test.script, nil) })
			var told []string
			for _, s := range trace.Steps {
				told = append(told, s.Told...)
			}
			if trace.Violation != nil || len(test.script) > 0 || !slices.Equal(told, test.told) {
				t.Errorf("never on offer %q, told %q, want %q\n%v", test.script, told, test.told, trace)
			}
		})
	}
}

// A store without fences breaks its laws although the lanes of each process keep theirs: lanes
// serialise one process, and clients are misrouted.
func TestLanesAreNoFence(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		s    lanes.Scenario
		law  explore.Law
	}{
		{"the commit", lanes.Scenario{LogOnly: true, Store: store.Rules{Commit: store.NoFence}}, lanes.Grows},
		{"the projection", lanes.Scenario{Store: store.Rules{Marker: store.Watermark, Project: store.NoFence}}, lanes.Once},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			s := test.s
			s.Name = test.name + " has no fence"
			s.Retries, s.Callers = 1, lanes.Callers("p k a", "q k b")
			s.Limits.Preemptions = 2
			var r lanes.Report
			synctest.Test(t, func(*testing.T) { r = lanes.Explore(s, explore.Search{}) })
			if r.Failure == nil || r.Failure.Violation.Law != test.law {
				t.Fatalf("got %v, want the law %q broken", r.Failure, test.law)
			}
			var page strings.Builder
			if err := r.Failure.Picture().HTML(&page); err != nil {
				t.Fatal(err)
			}
			for _, want := range []string{s.Name, "Law broken: " + string(test.law), "explore.Replay(", "sends p k [a]"} {
				if !strings.Contains(page.String(), want) {
					t.Errorf("the page lacks %q", want)
				}
			}
			s.Callers = s.Callers[:1]
			synctest.Test(t, func(*testing.T) { r = lanes.Explore(s, explore.Search{}) })
			if r.Failure != nil {
				t.Errorf("one process alone: got\n%v\nwant no law broken", r.Failure)
			}
		})
	}
}

// A world without faults has not seen any, and Unseen lists them.
func TestUnseen(t *testing.T) {
	t.Parallel()
	var r lanes.Report
	synctest.Test(t, func(*testing.T) {
		r = lanes.Explore(lanes.Scenario{LogOnly: true, Callers: lanes.Callers("p k a", "p k b", "p k c"),
			Limits: lanes.Limits{Preemptions: explore.Unbounded}}, explore.Search{})
	})
	unseen := r.Coverage.Unseen(lanes.Situations("p"))
	for _, want := range []string{"overloaded", "a call panicked", "linger ended by time", "conflict in p"} {
		if !slices.Contains(unseen, want) {
			t.Errorf("got %q, want it to list %q", unseen, want)
		}
	}
	if slices.Contains(unseen, "batch of more than one") {
		t.Error("batch of more than one was seen")
	}
}
