package apitest_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// These pipelines reject inputs, remove from their views, and commit notes without a marker.
func TestCheckedContents_CorrectOnesPass(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		kit  *menuKit
	}{
		{"cards", menus{}.cardKit()},
		{"rows", menus{}.rowKit()},
		{"no view", menus{}.foldKit()},
		{"inputs from the record", withInputs(menus{}.cardKit(), removalsIfPossible)},
	}
	if testing.Short() {
		tests = tests[:2]
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			test.kit.Test(t)
		})
	}
}

// The kits that bring their own step take the fields too.
func TestContentsOfKitsWithTheirOwnStep(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit several times")
	}

	t.Run("rows", func(t *testing.T) {
		type store = *memory.RowStore[string, []string, string, string]
		open := func(*testing.T) store { return memory.NewRows[string](sim.EachName, nameID) }
		testContentsOfNames(t, sim.ForRowStore(open, store.Rows))
	})
	t.Run("logs", func(t *testing.T) {
		type store = *memory.LogStore[string, int, string, string]
		testContentsOfNames(t, sim.ForLogStore(func(*testing.T) store { return memory.NewLog[string, int, string, string]() }))
	})
	t.Run("outbox", func(t *testing.T) {
		open := func(*testing.T) outbox.Table[payment] { return outbox.InMemory[payment]() }
		testContentsOfNames(t, sim.ForOutbox(open, outbox.Config{}, atOneTime))
	})
}

func testContentsOfNames[R any, E error, S, O any](t *testing.T, kit *sim.Kit[R, E, string, string, string, S, O]) {
	checks := 0
	kit.InputFor = func(string, S) *rapid.Generator[string] { return rapid.StringMatching("[a-z]{1,3}") }
	kit.Invariant = func(env R, ctx context.Context, key string, record S) error {
		checks++
		view, err := kit.View(env, ctx, key)
		if err == nil && len(view) != len(kit.Log(record)) {
			return fmt.Errorf("the view is %q, want %q", view, kit.Log(record))
		}
		return err
	}
	kit.VirtualTime, kit.Histories = true, 20
	kit.Test(t)

	if checks == 0 {
		t.Error("Invariant was never called")
	}
}

func TestOpenRunsOncePerHistoryInVirtualTime(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit in real time")
	}

	keysByStore := func(t *testing.T, virtual bool) map[*bucket]map[string]bool {
		keys := map[*bucket]map[string]bool{}
		kit := menus{}.foldKit()
		kit.VirtualTime = virtual
		kit.Invariant = func(b *bucket, _ context.Context, key string, _ menu) error {
			if keys[b] == nil {
				keys[b] = map[string]bool{}
			}
			keys[b][key] = true
			return nil
		}
		kit.Test(t)
		return keys
	}

	t.Run("virtual time", func(t *testing.T) {
		for _, keys := range keysByStore(t, true) {
			assert.Equal(t, len(keys), 1)
		}
	})
	t.Run("real time", func(t *testing.T) { assert.Equal(t, len(keysByStore(t, false)), 1) })
}

// Without the fields a kit passes wrong contents, and its log admits that.
func TestUntriedContentsAreListed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit several times")
	}

	withoutFields := func(kit *menuKit) *menuKit {
		kit.Invariant, kit.InputFor = nil, nil
		return kit
	}
	failing := func(t *testing.T) {
		t.Fail()
		menus{}.cardKit().Test(t)
	}
	contract := sim.ForViewStore(func(*testing.T) *taped {
		return &taped{Store: memory.New[string](slices.Clone[[]string])}
	}, (*taped).View)
	contract.VirtualTime, contract.Histories = true, 20

	tests := []struct {
		name  string
		test  func(*testing.T)
		fails bool
		want  string
	}{
		{"no field", withoutFields(menus{cardIsMerged}.cardKit()).Test, false, "the contents of the view needs Invariant"},
		{"only Invariant", withoutInputFor(menus{cardIsMerged}.cardKit()).Test, false, "removals and rejections needs InputFor"},
		{"an earlier failure", failing, true, "the contents of the view an earlier part failed"},
		{"both fields", menus{}.cardKit().Test, false, ""},
		{"no view", withoutFields(menus{}.foldKit()).Test, false, ""},
		{"the kit's own step", contract.Test, false, ""},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				test.test(t)
				return
			}

			t.Parallel()
			said, err := failElsewhere(t, "-test.v")
			if got := contentsGaps(said); got != test.want || (err != nil) != test.fails {
				t.Errorf("got %q and %v, want %q:\n%s", got, err, test.want, said)
			}
		})
	}
}

// contentsGaps returns the words of the lines about contents in the list of what was not tried.
func contentsGaps(log string) string {
	_, untried, _ := strings.Cut(log, "not tried:")

	var words []string
	for line := range strings.Lines(untried) {
		if strings.Contains(line, "contents of") || strings.Contains(line, "InputFor") {
			words = append(words, strings.Fields(line)...)
		}
	}
	return strings.Join(words, " ")
}

func TestPlayCallsInvariant(t *testing.T) {
	t.Parallel()
	play := func(kit *menuKit) *sim.History {
		return withoutInputFor(kit).Play(newBucket(), sim.Scenario{Writers: []string{"ab"}}, sim.Script())
	}

	assert.Must(t, play(menus{}.cardKit()).Err)

	idsOnly := menus{cardGetsLastAmendment}.cardKit()
	idsOnly.Invariant = nil
	assert.Must(t, play(idsOnly).Err)

	assert.Matches(t, play(menus{cardGetsLastAmendment}.cardKit()).String(),
		`law "a projection leaves the view with the contents of its record" broken: .*the card has map\[tart:1\]`, `project \[a b\]`)
}
