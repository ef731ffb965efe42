// Package stepcheck property-tests the step of an outbox, for sim.ForOutboxStep.
//
// rapid draws a [plan]. A [history] runs it through the user's own pipeline, on the scheduler of package kit. Each
// record that passes through the pipeline is paired with a [node] of the [model], which applies the same inputs
// without a store. The model examines each call of the step before the pipeline makes it, so that a mistake is
// reported by its cause, even if this history would have hidden its effect.
package stepcheck

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/snapshot"
)

// Subject is what the user has given: see sim.OutboxStepKit.
type Subject[S, I, Row any] struct {
	Write     outbox.Pipeline[S, I, Row]
	Inputs    *rapid.Generator[I]
	Invariant func(S, []Row) error
	Table     outbox.Table[Row]
	Key       func(n int) string
}

// Check runs random histories, and reports to tb. That is t, except in the tests of this package.
func (s Subject[S, I, Row]) Check(t *testing.T, tb rapid.TB) {
	tb.Helper()
	s = s.withDefaults()

	var shortest *history[S, I, Row]
	defer func() { // rapid runs the smallest plan last, and then ends the test.
		if shortest != nil {
			tb.Error(shortest.report())
		}
	}()

	// An impure step need not fail twice. rapid would call that flaky and stop shrinking, so from the first
	// failure on, each plan is played only once. One that has passed is nil.
	failures := map[string]*history[S, I, Row]{}
	plans := plansOf(s.Inputs)
	var reached tally

	rapid.Check(tb, func(rt *rapid.T) {
		drawn := plans.Draw(rt, "history")
		name := snapshot.Text(drawn)

		if _, played := failures[name]; !played || shortest == nil {
			failures[name] = nil
			if h := s.play(t, drawn, &reached); h.broken != nil {
				failures[name] = h
			}
		}
		if failures[name] != nil {
			shortest = failures[name]
			rt.FailNow()
		}
	})

	tb.Logf("sim: %d histories reached: %d stored inputs, at most %d in one; %d rejections; %d duplicates; %d faults and crashes",
		reached.histories, reached.stored, reached.longest, reached.rejections, reached.duplicates, reached.faults)

	if reached.stored == 0 {
		tb.Errorf("sim: no input was ever accepted and stored, so nothing was tested. One reason was %q.\n"+
			"To fix: Generate inputs that the step accepts, starting from the zero state, and that the table takes.",
			cmp.Or(reached.lastRefusal, reached.lastRejection, "an injected fault"))
	}
}

func (s Subject[S, I, Row]) withDefaults() Subject[S, I, Row] {
	if s.Table == nil {
		s.Table = outbox.InMemory[Row]()
	}
	if s.Key == nil {
		run := rand.Uint64()
		s.Key = func(n int) string { return fmt.Sprintf("sim-%x-%d", run, n) }
	}
	return s
}

// tally is what the histories of a test have reached.
type tally struct {
	histories, stored, longest     int
	rejections, duplicates, faults int

	lastRejection string // by the step
	lastRefusal   string // by the table, or because of a bound of the outbox
}
