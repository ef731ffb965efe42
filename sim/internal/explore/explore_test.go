package explore_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/sim/internal/explore"
)

// walkers is a world in which each process takes its steps, one at a time and in any order.
type walkers struct {
	left   []int
	taken  []string
	ended  bool
	broken string // the history that breaks a law
}

func (w *walkers) moving() (all []int) {
	for i, left := range w.left {
		if left > 0 {
			all = append(all, i)
		}
	}
	return all
}

func (w *walkers) Offer() int          { return len(w.moving()) }
func (w *walkers) Option(i int) string { return string(rune('a' + w.moving()[i])) }
func (w *walkers) End()                { w.ended = true }

func (w *walkers) Take(i int) bool {
	w.taken = append(w.taken, w.Option(i))
	w.left[w.moving()[i]]--
	return strings.Join(w.taken, "") != w.broken
}

func (w *walkers) Identity() (id uint64) {
	for _, left := range w.left {
		id = id*10 + uint64(left)
	}
	return id
}

// Two walkers of three steps and one of two have 8!/(3!3!2!) histories and 4·4·3 states, of which
// the eight in which one walker is left offer no choice.
func TestEvery(t *testing.T) {
	t.Parallel()
	const histories, states = 560, 48 - 8
	seen := map[string]bool{}
	explored := func(s explore.Search) explore.Count {
		return s.Every(func(c explore.Chooser) bool {
			w := &walkers{left: []int{3, 3, 2}}
			explore.Play(w, c, nil)
			if w.ended {
				seen[strings.Join(w.taken, "")] = true
			}
			return true
		})
	}
	if got := explored(explore.Search{}); got.Interleavings != histories || got.States != states || got.Runs >= histories || !got.Complete {
		t.Errorf("got %v, want %d interleavings and %d states in fewer runs", got, histories, states)
	}
	if got := explored(explore.Search{NoTable: true}); got.Interleavings != histories || got.Runs != histories || len(seen) != histories {
		t.Errorf("without the table: got %v and %d different histories, want %d", got, len(seen), histories)
	}
	if got := explored(explore.Search{MaxRuns: 7}); got.Runs != 7 || got.Complete {
		t.Errorf("stopped early: got %v, complete: %v", got, got.Complete)
	}
}

func TestABrokenLawEndsTheSearch(t *testing.T) {
	t.Parallel()
	last := explore.Search{}.Every(func(c explore.Chooser) bool {
		w := &walkers{left: []int{1, 1}}
		explore.Play(w, c, nil)
		return w.taken[0] != "b"
	})
	if last.Runs != 2 || last.Complete {
		t.Errorf("broken by the last history: got %v, complete: %v", last, last.Complete)
	}
	var schedule []int
	got := explore.Search{}.Every(func(c explore.Chooser) bool {
		w := &walkers{left: []int{2, 2}, broken: "abb"}
		schedule = explore.Play(w, c, nil)
		return strings.Join(w.taken, "") != w.broken
	})
	if want := []int{0, 1, 1}; got.Complete || !slices.Equal(schedule, want) {
		t.Errorf("got schedule %v, complete: %v, want %v", schedule, got.Complete, want)
	}
	w := &walkers{left: []int{2, 2}}
	if explore.Play(w, explore.Replay(schedule), nil); fmt.Sprint(w.taken) != "[a b b a]" {
		t.Errorf("replay: got %v", w.taken)
	}
}

func TestScript(t *testing.T) {
	t.Parallel()
	script := explore.Script{"b", "c", "a"}
	w := &walkers{left: []int{2, 2}}
	explore.Play(w, &script, nil)
	if fmt.Sprint(w.taken, script) != "[b a a b] [c a]" {
		t.Errorf("got %v, never on offer %v", w.taken, script)
	}
}

// A world that is another than before is a defect, unless the search allows for it.
func TestNondeterministic(t *testing.T) {
	t.Parallel()
	play := func(c explore.Chooser, steps ...int) { explore.Play(&walkers{left: steps}, c, nil) }
	replay := func(schedule ...int) func() {
		return func() { play(explore.Replay(schedule), 1, 1) }
	}
	// Worlds with three walkers, then two, then one, or the other way round.
	changing := func(tree *explore.Tree, walkers ...int) func() {
		return func() {
			for i, n := range walkers {
				if i == 0 || tree.Next() {
					play(tree, slices.Repeat([]int{1}, n)...)
				}
			}
		}
	}
	tests := []struct {
		name, want string
		run        func()
	}{
		{"a schedule of another world", "the schedule chose option 7 of 2", replay(7)},
		{"a schedule with one option too many", "the schedule chose option 2 of 2", replay(2)},
		{"a world with fewer options", "2 options on replay, 3 before", changing(&explore.Tree{}, 3, 2)},
		{"a world that ends sooner", "0 choices on replay, 2 before", func() {
			tree := &explore.Tree{}
			play(tree, 1, 1, 1)
			tree.Next()
			play(tree, 1)
			tree.Next()
		}},
		{"a world that goes round in circles", "a state leads back to itself", func() {
			explore.Search{}.Every(func(c explore.Chooser) bool {
				explore.Play(&circle{}, c, nil)
				return true
			})
		}},
		{"a fickle world", "", changing(&explore.Tree{Fickle: true}, 3, 2, 1)},
		{"a fickle world that grows", "", changing(&explore.Tree{Fickle: true}, 2, 3, 2)},
	}
	for _, test := range tests {
		want := test.want
		if want != "" {
			want = "explore: nondeterministic: " + want
		}
		var got any
		func() {
			defer func() { got = recover() }()
			test.run()
		}()
		if got != want && (got != nil || want != "") {
			t.Errorf("%s: got panic %v, want %q", test.name, got, want)
		}
	}
}

// circle is a world that comes back to its first state.
type circle struct{ steps int }

func (c *circle) Offer() int        { return 2 }
func (c *circle) Option(int) string { return "step" }
func (c *circle) Take(int) bool     { c.steps++; return c.steps < 10 }
func (c *circle) Identity() uint64  { return uint64(c.steps % 2) }
func (c *circle) End()              {}

// The texts are what a failing simulation prints.
func ExampleSearch() {
	seen := explore.Coverage{"met": 1}
	search := explore.Search{OnRun: func(runs, states int) { fmt.Println("so far:", runs, states) }}
	count := search.Every(func(c explore.Chooser) bool {
		w := &walkers{left: []int{1, 1, 1}}
		explore.Play(w, c, nil)
		seen.Add(explore.Coverage{"met": 1, w.taken[0]: 1})
		return true
	})
	fmt.Println(count)
	fmt.Println(seen, "and never", seen.Unseen([]string{"a", "d"}))
	fmt.Println(&explore.Violation{Law: "in order", Text: "b came before a"})
	// Output:
	// so far: 1 3
	// so far: 2 3
	// so far: 3 4
	// so far: 4 4
	// so far: 5 5
	// so far: 6 5
	// 6 interleavings, 6 runs, 5 states
	// map[a:2 b:2 c:2 met:7] and never [d]
	// sim: law "in order" broken: b came before a
}
