// Package explore makes histories of a simulated world: one that a [Chooser] chooses, the same one
// again from its schedule, or, with [Search.Every], every one that there is.
package explore

import "fmt"

// World is a simulation that is under way.
type World interface {
	// Offer returns how many things may happen next, 0 when the history is over. The first is
	// always the dullest: the process that acted last goes on, and nothing goes wrong.
	Offer() int
	// Option describes the i-th of them.
	Option(i int) string
	// Take makes the i-th happen. It reports whether the history goes on, which it does not after a
	// law was broken.
	Take(i int) bool
	// Identity returns the same number for two states from which the same can happen.
	Identity() uint64
	// End brings a history that is over to its end, where nothing is left to choose.
	End()
}

// Play makes one history of w, in which c chooses, and appends to schedule what was chosen wherever
// there was a choice.
func Play(w World, c Chooser, schedule []int) []int {
	tree, _ := c.(*Tree)
	for n := w.Offer(); n > 0; n = w.Offer() {
		if n > 1 && tree.knows(w) {
			return schedule
		}
		choice := c.Choose(n, w)
		if n > 1 {
			schedule = append(schedule, choice)
		}
		if !w.Take(choice) {
			return schedule
		}
	}
	if !tree.knows(w) {
		w.End()
	}
	return schedule
}

// Unbounded is the value of a bound on preemptions that does not bound them.
const Unbounded = -1

// Search bounds an exploration.
type Search struct {
	// MaxRuns stops it early. 0 is no bound.
	MaxRuns int
	// NoTable runs every history to its end, also where two meet in one state. It shows that the
	// table of states loses nothing, and takes much longer.
	NoTable bool
	// OnRun, if set, is called after each run with how many there were and how many states they
	// have shown.
	OnRun func(runs, states int)
}

// Count is how much an exploration has gone through.
type Count struct {
	// Interleavings is the number of different histories. They were not run one by one: where two
	// meet in one state, what follows was run once.
	Interleavings float64
	// Runs is how many histories were run, most of them cut short, and States how many states they
	// branched or ended in.
	Runs, States int
	// Complete is false if the search was stopped early, by MaxRuns or by a broken law.
	Complete bool
}

// String returns the three numbers.
func (c Count) String() string {
	return fmt.Sprintf("%.3g interleavings, %d runs, %d states", c.Interleavings, c.Runs, c.States)
}

// Every makes every history, depth first. It calls run for each, which makes it with [Play] and
// reports whether every law held: the search ends where one did not.
func (s Search) Every(run func(Chooser) (held bool)) (c Count) {
	t := &Tree{}
	if !s.NoTable {
		t.known = map[uint64]float64{}
	}
	for held := true; held && !c.Complete && (s.MaxRuns == 0 || c.Runs < s.MaxRuns); {
		held = run(t)
		c.Runs, c.States = c.Runs+1, len(t.known)
		if s.OnRun != nil {
			s.OnRun(c.Runs, c.States)
		}
		c.Complete = held && !t.Next()
	}
	c.Interleavings = t.total
	return c
}

// Tree is the Chooser that goes through the tree of choices depth first: one history, then
// [Tree.Next], then another. It keeps no copies of states, because running each history from the
// start needs no support by the code under test. The zero value is ready to use.
type Tree struct {
	// Fickle is for a world that may offer other options than before after the same choices, as a
	// real store may. For any other world that is a defect, and Choose panics.
	Fickle bool

	path  []node
	depth int                // in path, of the run under way
	known map[uint64]float64 // the histories that start in a state, underWay while they are counted; nil keeps none
	leaf  float64            // the histories that the run under way stands for, 0 for itself alone
	state uint64             // at the next choice
	total float64
}

const underWay = -1

// node is a choice on the way to the present.
type node struct {
	choice, options int
	state           uint64
	histories       float64 // of the choices so far
}

// knows reports whether every history that goes on from here has been made. On the way to the last
// choice the states are known and under way.
func (t *Tree) knows(w World) bool {
	if t == nil || t.known == nil || t.depth < len(t.path) {
		return false
	}
	t.state = w.Identity()
	histories, seen := t.known[t.state]
	switch {
	case !seen:
		t.known[t.state] = 1 // Right if this is the end; otherwise Choose overwrites it.
	case histories == underWay:
		nondeterministic("a state leads back to itself")
	default:
		t.leaf = histories
	}
	return seen
}

// Choose follows the path and then takes first options.
func (t *Tree) Choose(n int, _ World) int {
	if n == 1 {
		return 0
	}
	if t.depth < len(t.path) && t.path[t.depth].options != n {
		t.changed("%d options on replay, %d before", n, t.path[t.depth].options)
	}
	if t.depth == len(t.path) {
		if t.known != nil {
			t.known[t.state] = underWay
		}
		t.path = append(t.path, node{options: n, state: t.state})
	}
	t.depth++
	return t.path[t.depth-1].choice
}

// Next moves on to the next history and reports whether there is one.
func (t *Tree) Next() bool {
	if t.depth < len(t.path) {
		t.changed("%d choices on replay, %d before", t.depth, len(t.path))
	}
	histories := max(t.leaf, 1)
	t.depth, t.leaf = 0, 0
	for len(t.path) > 0 {
		n := &t.path[len(t.path)-1]
		n.histories += histories
		if n.choice++; n.choice < n.options {
			return true
		}
		histories = n.histories
		if t.known != nil {
			t.known[n.state] = histories
		}
		t.path = t.path[:len(t.path)-1]
	}
	t.total = histories
	return false
}

// changed forgets the rest of a path that no longer exists.
func (t *Tree) changed(format string, args ...any) {
	if !t.Fickle {
		nondeterministic(format, args...)
	}
	t.path = t.path[:t.depth]
}

// nondeterministic panics because of the world, or because of code under test that does not depend
// on the choices alone: it is never a finding about the laws.
func nondeterministic(format string, args ...any) {
	panic("explore: nondeterministic: " + fmt.Sprintf(format, args...))
}
