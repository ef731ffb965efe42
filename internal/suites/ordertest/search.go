package ordertest

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// profile bounds the histories of a search. A batch has two or three inputs, or up to four in a seeded history.
type profile struct {
	name    string
	samples int // If it is positive, so many seeded histories are played. Otherwise all are.

	faults int // At most so many of the caller's requests are disturbed.

	// firstFaults spends the search on the hard case: a rejection precedes a change, the first commit meets one of these, and
	// a rival acts only before the next request.
	firstFaults []fault

	rivalInputs int  // The rival submits at most so many inputs.
	resent      bool // They may be the caller's.
	reusesIDs   bool // They have the IDs of the caller's, with any operations.
	sweeps      bool // A sweeper may visit once.

	duplicate   bool // The batch may have an input that was committed before.
	badInput    bool // It may have one for which the step panics.
	onlyLeading bool // No input that changes nothing follows one that changes the key.

	lanes   laneCall // The batch goes through a ferry. Only a synctest bubble makes that repeatable.
	noRetry bool     // The first fault ends the call.

	// imports lets the caller resubmit the inputs that have failed, and repeat all of them after so many restarts.
	imports      bool
	restarts     int
	secondReader bool // The rival may import the same batch.
}

// search plays the histories of a profile on a target, for each of the rules.
func search(target target, p profile, all ...rules) tally {
	found := tally{name: target.name + ", " + p.name}

	retries := 12
	if p.noRetry {
		retries = 0
	}

	for _, r := range all {
		open := target.prepare(r, retries)
		for choices := newChoices(p.samples); choices.next(); {
			w := &world{profile: p, choices: choices, history: history{rules: r}}
			if w.play(open) {
				found.add(w)
			}
		}
	}
	return found
}

// choices decide one history after another: every combination in turn, or a number of seeded ones.
type choices struct {
	samples, played int
	random          *rand.Rand // It is nil unless the histories are seeded.

	made []choice // Those of this history. The last history has left the first ones to be repeated.
	used int
}

type choice struct{ taken, options int }

func newChoices(samples int) *choices { return &choices{samples: samples} }

func (c *choices) areSeeded() bool { return c.samples > 0 }

// next begins a history, and returns false if there is none left.
func (c *choices) next() bool {
	c.played++
	if c.areSeeded() {
		c.random = rand.New(rand.NewPCG(uint64(c.played), 0))
		return c.played <= c.samples
	}

	c.used = 0
	for len(c.made) > 0 {
		last := &c.made[len(c.made)-1]
		last.taken++
		if last.taken < last.options {
			return true
		}
		c.made = c.made[:len(c.made)-1]
	}
	return c.played == 1
}

// below chooses a number from 0 to n-1.
func (c *choices) below(n int) int {
	if c.areSeeded() {
		return c.random.IntN(n)
	}

	if c.used == len(c.made) {
		c.made = append(c.made, choice{options: n})
	}
	c.used++
	return c.made[c.used-1].taken
}

func (c *choices) maybe() bool { return c.below(2) == 1 }

func oneOf[T any](c *choices, options []T) T { return options[c.below(len(options))] }

// tally counts the verdicts of a search, and has the shortest story of each that is not serial.
type tally struct {
	name  string
	count [verdicts]int
	story [verdicts]string
}

func (t *tally) add(w *world) {
	v := w.history.verdict()
	t.count[v]++
	if v == serial {
		return
	}

	story := w.tell()
	if t.story[v] == "" || len(story) < len(t.story[v]) {
		t.story[v] = story
	}
}

func (t tally) histories() (sum int) {
	for _, n := range t.count {
		sum += n
	}
	return sum
}

func (t tally) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "%d histories of %s", t.histories(), t.name)

	for v := misspoken; v < verdicts; v++ {
		if t.count[v] > 0 {
			fmt.Fprintf(&text, "\n%d are %v, such as: %s", t.count[v], v, t.story[v])
		}
	}
	return text.String()
}
