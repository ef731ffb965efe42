package apitest_test

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/sim"
)

// The property in the documentation of Play shrinks to a short history.
func TestPlayShrinks(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) != "" {
		kit := variant{clear: clearLatest}.kit()
		store := newBucket()
		scenario := sim.Scenario{Writers: []string{"a bc", "d ae"}, Sweepers: 1, Retries: 2, Faults: 2, Crashes: 1}
		rapid.Check(t, func(t *rapid.T) {
			history := kit.Play(store, scenario, func(options []string) int {
				return rapid.IntRange(0, len(options)-1).Draw(t, "next")
			})
			if history.Err != nil {
				t.Log(history)
				t.FailNow()
			}
		})
		return
	}

	said, err := failElsewhere(t, "-rapid.seed=1")
	steps := len(regexp.MustCompile(`(?m)^\s+\d+ +(w\d|s\d|last sweeper) `).FindAllString(said, -1))
	if err == nil || strings.Contains(said, "flaky") || steps == 0 || steps > 10 {
		t.Errorf("got %v and %d steps, want a failure in at most 10:\n%s", err, steps, said)
	}
}

func TestScriptStepsThatNeverHappen(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name  string
		steps []string
		want  string
	}{
		{"no steps", nil, "<nil>"},
		{"a crash", []string{"w1 put crashes"}, "<nil>"},
		{"the only option", []string{"w1 read"}, "<nil>"},
		{"a write that lands at the end", []string{"w1 put crashes", "w1's put lands"}, "<nil>"},
		{"an operation that rows lack", []string{"w1 project crashes"}, `step 1 of the script, "w1 project crashes", never happened`},
		{"a fault without a budget", []string{"w1 commit", "w1 put refused"}, "step 2 of"},
		{"one crash too many", []string{"w1 put crashes", "w1 put crashes"}, "step 2 of"},
		{"a step behind the only option", []string{"w1 read", "w1 commit crashes"}, "step 2 of"},
	}
	kit := variant{}.kit()
	for _, test := range tests {
		history := kit.Play(newBucket(), sim.Scenario{Writers: []string{"a"}, Crashes: 1}, sim.Script(test.steps...))
		if got := fmt.Sprint(history.ScriptErr); !strings.Contains(got, test.want) {
			t.Errorf("%s: got %s, want %s", test.name, got, test.want)
		}
		if history.Err != nil || strings.Contains(history.String(), "never") {
			t.Errorf("%s: got %v, want only the table", test.name, history)
		}
	}
}

func TestPlayWarnsOnceOfAScript(t *testing.T) {
	t.Parallel()
	said, err := elsewhere(t, "TestScriptStepsThatNeverHappen", "", isFailing+"=")
	if err != nil || strings.Count(said, "never happened") != 1 {
		t.Errorf("got %v, want one warning:\n%s", err, said)
	}
}

func TestPlayOffersOnlyRealOptions(t *testing.T) {
	t.Parallel()
	variant{}.kit().Play(newBucket(), sim.Scenario{Writers: []string{"a"}}, func(options []string) int {
		t.Errorf("got the options %q in a history without a choice", options)
		return 0
	})
}
