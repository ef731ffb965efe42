package apitest_test

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/sim"
)

// Log takes longer as the body grows, so a call for each pair of inputs would dominate a long history.
func TestLongHistoriesListTheIDsOfEachBodyOnlyAFewTimes(t *testing.T) {
	t.Parallel()
	const length = 100

	kit := sim.ForStep(strings.Clone, func(ids []string, id string) ([]string, bool, bool) {
		if slices.Contains(ids, id) {
			return ids, true, false
		}
		return append(slices.Clip(ids), id), true, true
	})
	kit.Input = rapid.StringMatching("[a-z]{8}")
	kit.Length = length

	var listed, stored [length + 1]int // By the number of IDs in the body.
	kit.Log = func(ids []string) []string {
		listed[len(ids)]++
		return ids
	}
	kit.Codec = codec.Codec[[]string, []byte]{
		Encode: func(ids []string) ([]byte, error) {
			stored[len(ids)]++
			return []byte(strings.Join(ids, " ")), nil
		},
		Decode: func(text []byte) ([]string, error) { return strings.Fields(string(text)), nil },
	}
	kit.Test(t)

	// Each history stores each of its bodies once. No short history gets this far.
	for age := length / 2; age <= length; age++ {
		if stored[age] == 0 || listed[age] > 5*stored[age] {
			t.Errorf("bodies with %d IDs were stored %d times and listed %d times, want at most five listings each", age, stored[age], listed[age])
		}
	}
}
