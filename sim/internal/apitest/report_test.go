package apitest_test

import (
	"context"
	"errors"
	"iter"
	"os"
	"slices"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim"
)

var errUnreadable = errors.New("the index names a missing page")

// withFailingView tests a store of rosters whose View fails if it has so many entries.
func withFailingView(entries int) func(*testing.T) {
	kit := variant{project: projectWhole}.kit()
	kit.View = func(b *bucket, ctx context.Context, key string) ([]string, error) {
		names, err := readWhole(b, ctx, key)
		if len(names) == entries {
			return nil, errUnreadable
		}
		return names, err
	}
	return kit.Test
}

// readShortRows fails for a view that is longer than those of the scripts and the races.
func readShortRows(b *bucket, ctx context.Context, key string) ([]string, error) {
	names, err := readRows(b, ctx, key)
	if len(names) > 100 {
		return nil, errUnreadable
	}
	return names, err
}

func testFailingViewOfABacklog(t *testing.T) {
	kit := variant{}.kit()
	kit.View = readShortRows
	kit.RefuseRow = func(*bucket, string, string) func() { return func() {} }
	kit.Test(t)
}

func TestAnErrorOfViewIsNamed(t *testing.T) {
	t.Parallel()

	for name, test := range map[string]func(*testing.T){
		"for an absent key":     withFailingView(0),
		"after a projection":    withFailingView(2),
		"in the longest script": withFailingView(48),
		"for a backlog":         testFailingViewOfABacklog,
	} {
		t.Run(name, func(t *testing.T) {
			if os.Getenv(isFailing) != "" {
				test(t)
				return
			}

			t.Parallel()
			said, _ := failElsewhere(t)
			assert.Matches(t, said, `law "the view can be read at any moment" broken: .*Kit.View failed: `+errUnreadable.Error())
			assert.NotContains(t, said, "fence")
		})
	}
}

func TestAnErrorOfViewIsNamedInAGap(t *testing.T) {
	t.Parallel()
	const variable = "GOFERRY_SIM_GAPS"
	if os.Getenv(variable) != "" {
		kit := variant{}.kit()
		kit.View = readShortRows
		kit.Test(t)
		return
	}
	mustReport(t, t.Name(), "", variable+"=yes", `many rows at once +Kit.View failed: `+errUnreadable.Error()+`\n`)
}

func TestAnErrorOfPendingKeysIsNamed(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) != "" {
		kit := variant{}.kit()
		kit.PendingKeys = func(*bucket, context.Context) iter.Seq2[string, error] {
			return func(yield func(string, error) bool) { yield("", errors.New("no such index")) }
		}
		kit.Test(t)
		return
	}

	said, _ := failElsewhere(t)
	assert.Contains(t, said, "could not be listed: no such index", "To fix: Kit.PendingKeys must")
}

func TestAHistoryShowsWhereLongListsDiffer(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) != "" {
		kit := variant{project: projectWhole}.kit()
		kit.View = func(b *bucket, ctx context.Context, key string) ([]string, error) {
			names, err := readWhole(b, ctx, key)
			if len(names) == 48 {
				names = slices.Delete(names, 30, 31)
			}
			return names, err
		}
		kit.Test(t)
		return
	}

	said, _ := failElsewhere(t)
	assert.Matches(t, said, `\[a\.\.v2\] +\[a\.\.d2 f2\.\.v2\] +clear`)
	assert.Contains(t, said, `e2 is "`+sim.AnyText(30)+`"`)
}

func TestTheLongestKeyIsListed(t *testing.T) {
	t.Parallel()
	const variable = "GOFERRY_SIM_GAPS"

	for name, test := range map[string]struct {
		store   variant
		entries string
	}{
		"whole":   {variant{project: projectWhole}, "60"},
		"backlog": {variant{}, "130"},
	} {
		t.Run(name, func(t *testing.T) {
			if os.Getenv(variable) != "" {
				test.store.test(t)
				return
			}

			t.Parallel()
			mustReport(t, "TestTheLongestKeyIsListed", name, variable+"=yes", `longer keys +the longest had `+test.entries+` entries`)
		})
	}
}
