package reach

import (
	"cmp"
	"math/rand/v2"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/sim/internal/kit"
	"github.com/goferry/goferry/sim/internal/snapshot"
)

const (
	defaultLength = 300
	// checksPerHistory is how many of rapid's checks stand for one long history.
	checksPerHistory = 25
	// maxIdle ends a history whose generator has run out of IDs, or whose state is final.
	maxIdle = 100
	// maxRejections is how many rejections a history of the default length may have.
	maxRejections = 5 * defaultLength
	// maxWork bounds the sizes of the states that the step gets in a history of the default length, added up.
	maxWork = 3 << 20
)

// Long makes long histories.
//
// rapid draws only a seed for each, from which every input gets a seed of its own. If rapid drew the inputs, it
// would need minutes to shrink a failure, and one draw that a filter gives up on would discard the whole history.
//
// Only counted work ends a history. With a timeout, a busy machine would pass a step that an idle one fails.
type Long[I any] struct {
	// Length is how many inputs a history should accept. 0 means the default, and a negative number no histories.
	Length int
	// Start returns a new walk.
	Start func() Walk[I]
	Tally *Tally[I]
}

// history is what a walk has done.
type history struct {
	steps    []step
	accepted int
	broken   *kit.Violation
	cutShort string // Why it has not reached its length.
}

type step struct {
	seed    int
	input   snapshot.Value
	verdict Verdict
}

// Check runs the histories, and reports to tb.
func (l Long[I]) Check(tb rapid.TB) {
	tb.Helper()
	if l.Length < 0 {
		return
	}

	last := &history{}
	defer func() { // rapid ends a test that has failed.
		if last.broken != nil {
			tb.Error(l.shrink(last).report())
		}
	}()

	var lastSeed uint64
	checks := 0
	seeds, tickets := bits(24), bits(12)

	rapid.Check(tb, func(rt *rapid.T) {
		seed := seeds.Draw(rt, "long history")

		// A replay must not be skipped. That of a seed is the first check, and in a fail file the ticket has shrunk to 0.
		due := tickets.Draw(rt, "ticket") == 0
		if !due {
			due = checks%checksPerHistory == 0
			checks++
		}

		if due && last.broken == nil {
			last, lastSeed = l.explore(seed), seed
			tb.Logf("sim: a long history accepted %d of %d inputs. %s", last.accepted, len(last.steps), last.cutShort)
		}

		if last.broken != nil && seed == lastSeed {
			rt.FailNow()
		}
	})
}

// bits draws numbers bit by bit, because rapid prefers a few small ones.
func bits(width int) *rapid.Generator[uint64] {
	return rapid.Custom(func(t *rapid.T) (n uint64) {
		for bit := range width {
			if rapid.Bool().Draw(t, "bit") {
				n |= 1 << bit
			}
		}
		return n
	})
}

// explore makes a new history.
func (l Long[I]) explore(seed uint64) *history {
	random := rand.New(rand.NewPCG(seed, 0))
	var spent effort

	return l.walk(func(w Walk[I], h *history) {
		size := 0
		for h.accepted < cmp.Or(l.Length, defaultLength) && h.cutShort == "" && l.advance(w, h, random.Int()) {
			verdict := h.steps[len(h.steps)-1].verdict
			if verdict == Accepted && (h.accepted < 30 || h.accepted%10 == 0) { // A snapshot can cost more than a step.
				size = l.Tally.Measure(w.State(), h.accepted)
			}

			spent.add(verdict, size)
			h.cutShort = spent.excess(l.Length == 0)
		}
	})
}

// walk lets drive apply inputs to a new walk, and ends it.
func (l Long[I]) walk(drive func(Walk[I], *history)) *history {
	h := &history{}
	panicked := catch(func() {
		w := l.Start()
		drive(w, h)
		h.broken = w.End()
	})

	if panicked != nil {
		h.broken = &kit.Violation{Law: Returns, Text: ErrorText(panicked)}
	}
	return h
}

// advance applies the input of a seed, and reports whether the history can go on.
func (l Long[I]) advance(w Walk[I], h *history, seed int) bool {
	inputs := w.Inputs()

	var input I
	exhausted := catch(func() { input = inputs.Example(seed) })
	if exhausted != nil {
		h.cutShort = "Then the generator failed with " + snapshot.Sprintf("%q.", exhausted)
		return false
	}

	h.steps = append(h.steps, step{seed: seed, input: snapshot.Of(input)})
	verdict, ok := w.Apply(input)
	if !ok {
		return false
	}

	h.steps[len(h.steps)-1].verdict = verdict
	if verdict == Accepted {
		h.accepted++
	}
	return true
}

func catch(f func()) (panicked error) {
	defer failure.Recover(&panicked)
	f()
	return nil
}

// effort is what a history has cost so far.
type effort struct {
	work       int
	rejections int
	idle       [Duplicate + 1]int // The verdicts since the last accepted input.
}

func (e *effort) add(verdict Verdict, stateSize int) {
	e.idle[verdict]++

	switch verdict {
	case Accepted:
		clear(e.idle[:])
		e.work += stateSize
	case Rejected:
		e.rejections++
		e.work += stateSize
	}
}

// excess says why the history must end, or returns "".
func (e *effort) excess(hasDefaultLength bool) string {
	stuck := max(e.idle[Duplicate], e.idle[Rejected]) >= maxIdle

	switch {
	case stuck && e.idle[Rejected] < maxIdle/10:
		return "Then it found hardly any new IDs. To reach older states, draw from more IDs."
	case stuck:
		return "Then the step rejected every new input. To reach older states, draw inputs that fit the state in InputFor."
	case hasDefaultLength && (e.work > maxWork || e.rejections > maxRejections):
		return "More would be slow. To reach older states anyway, set Length."
	}
	return ""
}
