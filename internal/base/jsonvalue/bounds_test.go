package jsonvalue_test

import (
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/jsonvalue"
	"pgregory.net/rapid"
)

func checkBounds(v any) error { return jsonvalue.CheckBounds(reflect.ValueOf(v), jsonvalue.MaxBytes) }

// nested applies wrap so many times, first to leaf.
func nested(times int, leaf any, wrap func(any) any) any {
	for range times {
		leaf = wrap(leaf)
	}
	return leaf
}

type pair struct{ Left, Right any }

func TestCheckBoundsRefusesDoublySharedNodes(t *testing.T) {
	t.Parallel()
	tests := map[string]func(any) any{
		"slices":   func(v any) any { return []any{v, v} },
		"maps":     func(v any) any { return map[string]any{"l": v, "r": v} },
		"pointers": func(v any) any { return &pair{v, v} },
		"structs":  func(v any) any { return pair{v, v} },
		"arrays":   func(v any) any { return [2]any{v, v} },
	}
	for name, double := range tests {
		if err := checkBounds(nested(25, strings.Repeat("a", 100), double)); !errors.Is(err, jsonvalue.ErrRepetitive) {
			t.Errorf("%s: got %v, want %v", name, err, jsonvalue.ErrRepetitive)
		}
	}
}

func TestCheckBoundsLimitsOnlyWhatIsRepeated(t *testing.T) {
	t.Parallel()
	text := strings.Repeat("a", 1<<20)
	separate := make([]any, 900)
	for i := range separate {
		separate[i] = &pair{Left: text}
	}

	assert.NoError(t, checkBounds(separate))
	assert.NoError(t, checkBounds(slices.Repeat(separate[:1], 127)))
	assert.ErrorIs(t, checkBounds(slices.Repeat(separate[:1], 140)), jsonvalue.ErrRepetitive)
}

// Each chain ends in the one before it, which has been walked already.
func TestCheckBoundsAddsUpTheDepthOfSharedParts(t *testing.T) {
	t.Parallel()
	chains := []any{strings.Repeat("a", 9<<20), nil}
	for range 10 {
		chains = append(chains, nested(9000, chains[len(chains)-1], func(v any) any { return []any{v} }))
	}

	assert.ErrorIs(t, checkBounds(chains), jsonvalue.ErrTooDeep)
}

func TestCheckBoundsDoesNotOverflow(t *testing.T) {
	t.Parallel()
	assert.ErrorIs(t, checkBounds(make([]struct{ Nothing struct{} }, math.MaxInt)), jsonvalue.ErrTooLong)
}

// hidden is left out by omitzero, whatever it holds.
type hidden struct{ Text string }

func (hidden) IsZero() bool { return true }

// Part is embedded in an [order].
type Part struct {
	Note  string `json:",omitempty"`
	Count int    `json:"n,omitempty"`
}

// order has a field of each kind that CheckBounds counts in its own way.
type order struct {
	*Part
	ID      string `json:"i"`
	Skipped string `json:"-"`
	Hidden  hidden `json:",omitzero"`
	Bytes   []byte
	Digits  [2]uint8
	Flags   []bool          `json:",omitempty"`
	Counts  map[int]uint8   `json:",omitempty"`
	Names   map[string]Part `json:",omitempty"`
	Empty   struct{}
	Next    *order
}

func TestCheckBoundsAcceptsEachStructThatFits(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringOfN(rapid.Just('a'), 0, 20, -1)
		var o *order
		for range rapid.IntRange(1, 3).Draw(t, "orders") {
			size := rapid.IntRange(0, 7).Draw(t, "size")
			part := Part{text.Draw(t, "note"), size}
			o = &order{
				Part: rapid.SampledFrom([]*Part{nil, &part}).Draw(t, "part"),
				ID:   text.Draw(t, "id"), Skipped: text.Draw(t, "skipped"), Hidden: hidden{strings.Repeat("a", 100)},
				Bytes: make([]byte, size), Flags: make([]bool, size),
				Counts: map[int]uint8{size: 0}, Names: map[string]Part{text.Draw(t, "name"): part},
				Next: o,
			}
		}

		data := assert.Value(json.Marshal(o))
		assert.NoError(t, jsonvalue.CheckBounds(reflect.ValueOf(o), len(data)))
		assert.ErrorIs(t, jsonvalue.CheckBounds(reflect.ValueOf(o), len(data)/2), jsonvalue.ErrTooLong)
	})
}

func TestCheckBoundsCountsKeys(t *testing.T) {
	t.Parallel()
	set := map[string]bool{strings.Repeat("a", 1000): true}

	assert.ErrorIs(t, jsonvalue.CheckBounds(reflect.ValueOf(set), 1000), jsonvalue.ErrTooLong)
}
