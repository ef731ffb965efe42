package apitest_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/internal/assert"
)

// Each mistake passes the parts that compare IDs, and fails the subtest "contents". The report names the law, and shows
// the shrunk history.
func TestCheckedContents_WrongOnesAreNamed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit many times")
	}

	const (
		unmarked   = `law "a commit that changes what the view should show leaves the record pending" broken: `
		wrong      = `law "a projection leaves the view with the contents of its record" broken: `
		refused    = `law "the store takes whatever the step accepts" broken: `
		panics     = `law "the pipeline does not panic" broken: `
		testPanics = `law "Invariant and InputFor do not panic" broken: `
	)

	tests := []struct {
		name string
		kit  *menuKit
		want []string
	}{
		{"a removal sets no marker", menus{removalSetsNoMarker}.cardKit(), []string{
			unmarked + `Kit.Invariant fails after the last commit, which has left the marker clear: the card has map\[\w+:\d\], want map\[\]`,
			`b is .*"remove".*\n +# `, `read for \[b\] +clear\n.*commit \[a b\] +clear\n +The record is .*Dirty.*\n +The key is "menu\d+"`,
		}},
		{"it does so in real time", inRealTime(menus{removalSetsNoMarker}.cardKit()), []string{unmarked}},
		{"it does so for a dish of the record", withInputs(menus{removalSetsNoMarker}.rowKit(), removalsIfPossible), []string{unmarked}},
		{"a note clears the marker", menus{noteClearsMarker}.cardKit(), []string{unmarked}},
		{"the card is merged", menus{cardIsMerged}.cardKit(), []string{wrong + `Kit.Invariant fails after the last project`}},
		{"the card gets the last input", withoutInputFor(menus{cardGetsLastAmendment}.cardKit()), []string{wrong}},
		{"the rows of a put share a price", menus{rowsShareFirstPrice}.rowKit(), []string{wrong + `.* the last clear`, `put \[\w \w\]`}},
		{"a slow put replaces a newer row", menus{dishIsOverwritten}.rowKit(), []string{`law "a finished view stays as it is" broken: .* the last put, and held before it`}},
		{"a fold keeps a removed dish", menus{removalKeepsDish}.foldKit(), []string{`law "the invariant holds after every commit"`}},

		{"a commit fails for a note", menus{writeFailsForNote}.cardKit(), []string{refused + `the last commit failed.*no such column`}},
		{"a read fails for an ID", menus{readForFailsForID}.cardKit(), []string{refused + `the last read failed.*an ID is empty`}},
		{"an empty card fails", menus{emptyCardFails}.cardKit(), []string{refused + `the last project failed.*syntax error`}},
		{"an empty card is skipped", menus{emptyCardIsSkipped}.cardKit(), []string{`law "a sweep leaves nothing pending"`}},
		{"an empty menu is not listed", menus{emptyMenuIsNotListed}.cardKit(), []string{`law "every pending key is listed"`}},
		{"an empty menu stays listed", menus{emptyMenuStaysListed}.cardKit(), []string{`law "a listing has only pending keys"`}},

		{"the step panics", menus{stepPanicsAtNote}.cardKit(), []string{panics + `the pipeline panicked with "unknown kind" at \S*menu_test.go:\d+`}},
		{"the projection panics", menus{emptyCardPanics}.cardKit(), []string{panics + `the last project panicked .*menu_test.go:\d+`}},
		{"the rows panic", menus{rowsPanicAtRemoval}.rowKit(), []string{panics + `.*"unknown kind" at \S*menu_test.go:\d+`}},

		{"Invariant fails", withInvariant(menus{}.cardKit(), func(menu) error { return errors.New("one\ntwo") }), []string{
			`one\n +two\.\n +To fix: .*If the view is right, look at the step, the codec and Kit.Invariant`,
		}},
		{"Invariant panics", withInvariant(menus{}.cardKit(), func(menu) error { panic(42) }), []string{
			testPanics + `Kit.Invariant panicked with "42" at \S*contents_mistakes_test.go:\d+`,
		}},
		{"InputFor panics", withInputs(menus{}.cardKit(), removals), []string{testPanics + `Kit.InputFor panicked .*contents_mistakes_test.go:\d+`}},
		{"its generator panics", withInputs(menus{}.cardKit(), func(record menu) *rapid.Generator[amendment] {
			return rapid.Deferred(func() *rapid.Generator[amendment] { return removals(record) })
		}), []string{`\[rapid\] panic after 0 tests`, `contents_mistakes_test.go:\d+ in \S+removals`}},
		{"InputFor draws only rejections", withInputs(menus{}.cardKit(), func(menu) *rapid.Generator[amendment] {
			return rapid.Just(amendment{Kind: "remove"})
		}), []string{`the step accepted no input that Kit.InputFor drew`}},
		{"InputFor draws no IDs", withInputs(menus{}.cardKit(), func(menu) *rapid.Generator[amendment] {
			return rapid.Just(amendment{Kind: "set", Dish: "soup"})
		}), []string{`had the same ID, so only the first was tested`}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				test.kit.Test(t)
				return
			}

			t.Parallel()
			said, _ := failElsewhere(t, "-rapid.seed=1", "-rapid.checks=100")
			assert.Matches(t, said, append(test.want, `--- FAIL: \S+/contents `)...)
		})
	}
}

func TestInputForNeedsInvariant(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) != "" {
		kit := menus{}.cardKit()
		kit.Invariant = nil
		kit.Test(t)
		return
	}

	said, _ := failElsewhere(t)
	assert.Matches(t, said, `field Kit.Invariant is nil, and Kit.InputFor needs it`)
}

func withInvariant(kit *menuKit, invariant func(menu) error) *menuKit {
	kit.Invariant = func(_ *bucket, _ context.Context, _ string, record menu) error { return invariant(record) }
	return kit
}

func withInputs(kit *menuKit, inputs func(menu) *rapid.Generator[amendment]) *menuKit {
	kit.InputFor = func(_ string, record menu) *rapid.Generator[amendment] { return inputs(record) }
	return kit
}

// removals removes a dish of the record. It panics if there is none.
func removals(record menu) *rapid.Generator[amendment] {
	return rapid.Map(rapid.SampledFrom(slices.Sorted(maps.Keys(record.Prices))), func(dish string) amendment {
		return amendment{ID: fmt.Sprint("removal", len(record.Amendments)), Kind: "remove", Dish: dish}
	})
}

func removalsIfPossible(record menu) *rapid.Generator[amendment] {
	if len(record.Prices) == 0 {
		return nil
	}
	return removals(record)
}

func withoutInputFor(kit *menuKit) *menuKit {
	kit.InputFor = nil
	return kit
}

func inRealTime(kit *menuKit) *menuKit {
	kit.VirtualTime = false
	return kit
}
