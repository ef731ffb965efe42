package sim_test

import (
	"errors"
	"flag"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim"
)

// idListKit tests a body that keeps every ID. Its codec first calls encoding with the number of IDs.
func idListKit(t *testing.T, encoding func(age int) error) *sim.StepKit[string, string, []string, bool] {
	assert.Must(t, flag.Set("rapid.checks", "100")) // Each of these tests has a process of its own.
	assert.Must(t, flag.Set("rapid.shrinktime", "1ns"))

	kit := sim.ForStep(strings.Clone, func(ids []string, id string) ([]string, bool, bool) {
		if slices.Contains(ids, id) {
			return ids, true, false
		}
		return append(slices.Clip(ids), id), true, true
	})
	kit.Input = rapid.StringMatching("[a-z]{8}")
	kit.Log = func(ids []string) []string { return ids }
	kit.Codec = codec.Codec[[]string, []byte]{
		Encode: func(ids []string) ([]byte, error) { return []byte(strings.Join(ids, " ")), encoding(len(ids)) },
		Decode: func(text []byte) ([]string, error) { return strings.Fields(string(text)), nil },
	}
	return kit
}

func TestLargeBodiesAreStoredAtEveryAgeButNotInEveryHistory(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) == "" {
		said, err := failElsewhere(t, "-test.v", "-rapid.seed=1")
		if err != nil || !regexp.MustCompile(`(?s)(accepted 300 of.*){4}`).MatchString(said) {
			t.Errorf("got %v, want a pass with four whole histories:\n%s", err, said)
		}
		return
	}

	stored := make([]int, 301)
	idListKit(t, func(age int) error {
		stored[age]++
		return nil
	}).Test(t)

	old := slices.Sorted(slices.Values(stored[21:]))
	least, median := old[0], old[len(old)/2]
	assert.Equal(t, least, 1)
	assert.Equal(t, median, 1)
}

func TestALaterHistoryNamesTheFirstBodyThatCannotBeStored(t *testing.T) {
	mustFailWith(t, func(t *testing.T) {
		firstHistoryEnded := false
		idListKit(t, func(age int) error {
			switch {
			case age == 300:
				firstHistoryEnded = true
			case firstHistoryEnded && age == 201:
				return errors.New("the first")
			case firstHistoryEnded && age > 201 && age < 220:
				return errors.New("a later one")
			}
			return nil
		}).Test(t)
	}, "cannot be stored: the first")
}
