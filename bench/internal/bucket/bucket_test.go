package bucket

import (
	"context"
	"fmt"
	"testing"

	"go.uber.org/goleak"

	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/internal/assert"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A round fails if an answer is wrong.
func TestContendersDoTheJob(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"quiet", "three processes", "slowdown", "growth", "idle", "expiry"} {
		s := sceneNamed(name)

		for _, contender := range s.contenders {
			t.Run(name+", "+contender, func(t *testing.T) {
				t.Parallel()
				got := runner.InBubble(t, round{Scene: name, Contender: contender, Seed: 1, Quick: true})

				for _, figure := range s.figures {
					if _, ok := got.Counts[figure]; !ok {
						t.Errorf("the sample lacks %q", figure)
					}
				}
			})
		}
	}
}

func TestTheCheckFindsWrongLines(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name        string
		answered    []int
		resubmitted int
		wantError   bool
	}{
		{"a failed call that was applied", []int{3, 1}, 2, false},
		{"a failed call that was not applied", []int{2, 1}, 3, false},
		{"an input that was applied twice", []int{3, 1}, 4, true},
		{"a lost commit", []int{1, 1}, 2, true},
	}

	for _, test := range tests {
		results := &tally{numbers: map[string][]int{"k": test.answered}, failed: []deposit{{Key: "k"}}}
		answer := func(context.Context, deposit) (line, error) { return line{N: test.resubmitted}, nil }

		err := results.check(process{submit: answer})
		if (err != nil) != test.wantError {
			t.Errorf("%s: got %v, want an error: %v", test.name, err, test.wantError)
		}
	}
}

// The scenes are those of the published table. In virtual time, a rate or a wait only sums up the latencies of requests.
func TestTheStoreReachesItsTargets(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("the rounds take several seconds")
	}

	tests := map[string][]target{
		"quiet":           {atMost(getsPerInput, 1), atMost(putsPerInput, 1), atMost(percentFailed, 0)},
		"workers":         {atLeast(inputsPerSecond, 1900), atMost(percentFailed, 0)},
		"three processes": {atMost(percentFailed, 0)},
		"eight processes": {atMost(percentFailed, 0)},
		"pools":           {atLeast(inputsPerSecond, 55), atMost(percentFailed, 0)},
		"slowdown":        {atMost(percentFailed, 0)},
		"quota":           {atMost(percentFailed, 2)},
		"growth":          {atMost(firstInput, 499)},
		"idle":            {atMost(requestsPerMinute, 2)},
	}

	// The jitter of retries has no seed. In these scenes it makes a single round miss its target so often that a median of
	// three would fail the test by chance.
	moreRounds := map[string]int{"eight processes": 15, "quota": 15}

	for name, targets := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			rounds := max(Section.Rounds, moreRounds[name])
			figures := map[string]suite.Rounds{}
			for n := range rounds {
				got := runner.InBubble(t, round{Scene: name, Contender: bundledStore, Seed: uint64(1 + n)})
				for figure, value := range got.Counts {
					figures[figure] = append(figures[figure], value)
				}
			}

			for _, want := range targets {
				got := figures[want.figure]
				assert.Equal(t, len(got), rounds)

				t.Logf("%s: %s", want.figure, got.WithRange())
				if !want.isMetBy(got.Median()) {
					t.Errorf("%s: got %v, want %s", want.figure, got.Median(), want.text)
				}
			}
		})
	}
}

// target is a bound on the median of a figure.
type target struct {
	figure, text string
	isMetBy      func(float64) bool
}

func atMost(figure string, limit float64) target {
	return target{figure, fmt.Sprint("at most ", limit), func(got float64) bool { return got <= limit }}
}

func atLeast(figure string, limit float64) target {
	return target{figure, fmt.Sprint("at least ", limit), func(got float64) bool { return got >= limit }}
}
