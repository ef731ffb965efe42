package sim_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
	"github.com/goferry/goferry/sim"
)

type purse = memory.Store[string, []string, []string]

// spend adds a payment to a purse that has room for three.
func spend(payments []string, payment string) (next []string, place int, changed bool) {
	if at := slices.Index(payments, payment); at >= 0 {
		return payments, at, false
	}
	if len(payments) == 3 {
		return payments, -1, false
	}
	return append(slices.Clip(payments), payment), len(payments), true
}

// newPurse returns a store in memory, and the kit of the pipeline that writes to it.
func newPurse() (*purse, *sim.ContractKit[*purse]) {
	itself := func(payment string) string { return payment }
	kit := sim.ForProjected(projected.WholeRecord(
		fold.New[*backends.Error](itself, (*purse).Read, backends.Step(spend), (*purse).Commit, schedule.Stop()),
		backends.Record[[]string].Pending, (*purse).Project))
	store := memory.New[string](slices.Clone[[]string])
	kit.Failure = func() *backends.Error { return &backends.Error{Op: "store", Class: backends.ErrRefused} }
	kit.Key = func(n int) string { return fmt.Sprint("purse ", n) }
	kit.Input = func(_ string, n int) string { return string(rune('a' + n)) }
	kit.Log = func(r backends.Record[[]string]) []string { return r.Body }
	kit.View = func(s *purse, ctx context.Context, key string) ([]string, error) {
		view, _, err := s.View(ctx, key)
		return view, err
	}
	kit.PendingKeys = (*purse).PendingKeys
	return store, kit
}

// The reply to a commit is lost. The call tries again, and finds its entry in the record.
func ExampleKit_Play_lostReply() {
	store, kit := newPurse()
	history := kit.Play(store, sim.Scenario{Writers: []string{"a"}, Retries: 1, Faults: 1},
		sim.Script("w1 commit reply lost"))
	fmt.Print(history)
	// Output:
	// #  who           does                     answer       log  view  marker
	// 1  w1            read                     []           []   []    clear
	// 2  w1            commit [a] - reply lost  [a] pending  [a]  []    pending
	// 3  w1            read                     [a] pending  [a]  []    pending
	// 4  w1            project [a]              done         [a]  [a]   clear    w1: 1 projected, 0 committed
	// 5  last sweeper  read                     [a]          [a]  [a]   clear
	// The key is "purse 0".
}

// The view refuses writes twice. The entry is committed, and a sweeper brings the view up to date.
func ExampleKit_Play_throttledView() {
	store, kit := newPurse()
	history := kit.Play(store, sim.Scenario{Writers: []string{"a"}, Sweepers: 1, Faults: 2},
		sim.Script("w1 project refused", "w1 project refused"))
	fmt.Print(history)
	// Output:
	// #  who           does                   answer       log  view  marker
	// 1  w1            read                   []           []   []    clear
	// 2  w1            commit [a]             [a] pending  [a]  []    pending
	// 3  w1            project [a] - refused               [a]  []    pending
	// 4  w1            read                   [a] pending  [a]  []    pending
	// 5  w1            project [a] - refused               [a]  []    pending  w1: 0 projected, 1 committed
	// 6  s1            read                   [a] pending  [a]  []    pending
	// 7  s1            project [a]            done         [a]  [a]   clear    s1: nothing pending
	// 8  last sweeper  read                   [a]          [a]  [a]   clear
	// The key is "purse 0".
}

// A writer crashes between its two writes. Its delayed write arrives after a sweeper has finished
// the work.
func ExampleKit_Play_crash() {
	store, kit := newPurse()
	history := kit.Play(store, sim.Scenario{Writers: []string{"a"}, Sweepers: 1, Crashes: 1},
		sim.Script("w1 project crashes"))
	fmt.Print(history)
	// Output:
	// #  who           does                                  answer                                                                             log  view  marker
	// 1  w1            read                                  []                                                                                 []   []    clear
	// 2  w1            commit [a]                            [a] pending                                                                        [a]  []    pending
	// 3  w1            project [a] - crashes, write delayed                                                                                     [a]  []    pending  on its way: w1 project
	// 4  s1            read                                  [a] pending                                                                        [a]  []    pending  on its way: w1 project
	// 5  s1            project [a]                           done                                                                               [a]  [a]   clear    s1: nothing pending; on its way: w1 project
	// 6  last sweeper  read                                  [a]                                                                                [a]  [a]   clear
	// 7  w1            project [a] - lands late              not written: project "purse 0": conflict: the record is not the one that was read  [a]  [a]   clear
	// 8  last sweeper  read                                  [a]                                                                                [a]  [a]   clear
	// The key is "purse 0".
}

// TestPurse makes random histories. If one breaks a law, rapid makes it smaller before it is shown.
func TestPurse(t *testing.T) {
	t.Parallel()
	store, kit := newPurse()
	scenario := sim.Scenario{Writers: []string{"ab c", "d ae"}, Sweepers: 1, Retries: 2, Faults: 2, Crashes: 1}
	rapid.Check(t, playProperty(kit.Play, store, scenario))
}

// playProperty is the property that the documentation of Play shows.
func playProperty[R any](play func(R, sim.Scenario, func([]string) int) *sim.History, store R, scenario sim.Scenario) func(*rapid.T) {
	return func(t *rapid.T) {
		history := play(store, scenario, func(options []string) int {
			return rapid.IntRange(0, len(options)-1).Draw(t, "next")
		})
		if history.Err != nil {
			t.Log(history)
			t.FailNow() // rapid shrinks only if the message repeats, and each history has a new key.
		}
	}
}
