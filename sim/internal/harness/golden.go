package harness

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/sim/internal/explore"
)

var update = flag.Bool("update", false, "rewrite the expected exploration counts in testdata")

// summarize describes an exploration for [Golden]: its counts and the situations that it reached.
func summarize(name string, c explore.Count, seen explore.Coverage) string {
	return fmt.Sprintf("%s: %.0f interleavings in %d runs\n\t%s\n",
		name, c.Interleavings, c.Runs, strings.Join(slices.Sorted(maps.Keys(seen)), ", "))
}

// Golden compares summaries with testdata/explored.txt, or rewrites that file with -update. A
// difference means that the code under test makes other operations, or that other states are merged.
func Golden(t *testing.T, summaries []string) {
	t.Helper()
	const file = "testdata/explored.txt"
	got := strings.Join(summaries, "")
	if *update && !t.Failed() {
		if err := os.WriteFile(file, []byte(got), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("got\n%s\nwant\n%s\nIf the change is intended, run this test with -update.", got, want)
	}
}

// BothWays explores with the table of states and, if that merged any states, without it. Both must
// be complete and agree. It returns a summary for [Golden].
func BothWays(t *testing.T, name string, run func(explore.Search) (explore.Count, explore.Coverage)) string {
	t.Helper()
	count, seen := run(explore.Search{})
	summary := summarize(name, count, seen)
	if !count.Complete {
		t.Errorf("%s: the exploration is incomplete", name)
	}
	if float64(count.Runs) == count.Interleavings {
		return summary
	}
	all, seen := run(explore.Search{NoTable: true})
	all.Runs = count.Runs // Only this may differ.
	if got := summarize(name, all, seen); got != summary || !all.Complete {
		t.Errorf("without the table of states (complete: %v): got\n%swant\n%s", all.Complete, got, summary)
	}
	return summary
}
