package reach

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/sim/internal/snapshot"
)

// often is how many inputs of a kind must be drawn before it is an error that none was accepted.
const often = 50

// Tally is what the histories of one test have reached. The zero value counts all inputs as one kind.
type Tally[I any] struct {
	// Kind and ExpectRejected are the fields of the kits.
	Kind           func(I) string
	ExpectRejected []string

	kinds       map[string]*counts
	largest     snapshot.Value
	largestSize int
	largestAge  int // How many accepted inputs led to largest.
}

type counts struct {
	verdicts      [Duplicate + 1]int
	lastRejection error
	commits       Commits

	declined     int // These are not among the verdicts.
	lastDeclined snapshot.Value
}

// Count notes the verdict on an input. rejection may be nil.
func (t *Tally[I]) Count(input I, verdict Verdict, rejection error) {
	c := t.countsOf(input)
	c.verdicts[verdict]++
	if rejection != nil {
		c.lastRejection = rejection
	}
}

// CountDeclined notes an input that was accepted with a row that says no.
func (t *Tally[I]) CountDeclined(input I, row snapshot.Value) {
	c := t.countsOf(input)
	c.declined++
	c.lastDeclined = row
}

// CountCommits notes what a table has done with an input.
func (t *Tally[I]) CountCommits(input I, commits Commits) { t.countsOf(input).commits.Add(commits) }

func (t *Tally[I]) countsOf(input I) *counts {
	kind := "any"
	if t.Kind != nil {
		kind = t.Kind(input)
	}

	if t.kinds == nil {
		t.kinds = map[string]*counts{}
	}
	c := cmp.Or(t.kinds[kind], &counts{})
	t.kinds[kind] = c
	return c
}

// Measure notes a state to which so many accepted inputs have led, and returns its size.
func (t *Tally[I]) Measure(state snapshot.Value, accepted int) int {
	size := state.Size()
	if size > t.largestSize {
		t.largest, t.largestSize, t.largestAge = state, size, accepted
	}
	return size
}

// Report logs the tally. It fails the test for each kind that was drawn often and never accepted.
func (t *Tally[I]) Report(tb rapid.TB) {
	tb.Helper()
	tb.Logf("sim: the largest state has about %d bytes, after %d accepted inputs: %v", t.largestSize, t.largestAge, t.largest)

	for _, kind := range slices.Sorted(maps.Keys(t.kinds)) {
		c := t.kinds[kind]
		accepted, rejected, duplicates := c.verdicts[Accepted], c.verdicts[Rejected], c.verdicts[Duplicate]

		// Long histories have no table, so they accept inputs that it would refuse.
		outcome := fmt.Sprint(accepted, " accepted")
		if c.commits.HasRefusals() {
			outcome = c.commits.String() + "; in all histories"
		}
		if c.declined > 0 {
			outcome += fmt.Sprint(", ", c.declined, " declined")
		}
		tb.Logf("sim: inputs of the kind %q: %s, %d rejected, %d duplicates", kind, outcome, rejected, duplicates)

		// Without Kind and without a row, the short histories have already failed.
		if t.Kind == nil && c.declined == 0 || slices.Contains(t.ExpectRejected, kind) {
			continue
		}
		if accepted > 0 || c.declined+rejected+duplicates < often {
			continue
		}

		reason := ""
		if c.lastRejection != nil {
			reason = " One reason was " + ErrorText(c.lastRejection) + "."
		}
		if c.declined > 0 {
			reason += fmt.Sprintf(" %d were declined, one with the row %v.", c.declined, c.lastDeclined)
		}
		tb.Errorf("sim: no input of the kind %q was ever accepted, so the code that applies one was not tested.%s\n"+
			"To fix: If it must name something in the state or in a row, draw it in InputFor, with an ID of its own. "+
			"If the step is meant to reject them all, add the kind to ExpectRejected.", kind, reason)
	}
}
