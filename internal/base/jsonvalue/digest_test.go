package jsonvalue_test

import (
	"encoding/json"
	"math/big"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/jsonvalue"
)

type (
	shelf struct {
		Counts   map[string]int
		Bins     []bin
		ByName   map[string]flaggedBin
		Last     *bin
		Held     any
		Raw      json.RawMessage
		From, To *big.Int
		Times    []time.Time
		Owner    *owner
		Optional unset `json:",omitzero"`
	}

	bin struct {
		N    [2]int
		Open bool
	}

	flaggedBin struct {
		N     int
		dirty bool `json:"-"`
	}

	// owner is stored as its name.
	owner struct {
		Name   string
		Total  int
		Visits map[string]int
	}

	// unset has no encoding while it is zero.
	unset struct{ value *int }
)

func (o *owner) MarshalText() ([]byte, error) { return []byte(o.Name), nil }

func (u unset) MarshalJSON() ([]byte, error) { return json.Marshal(*u.value) }

func newShelf() shelf {
	return shelf{
		Counts: map[string]int{"a": 1, "b": 2, "c": 0}, Bins: []bin{{N: [2]int{1, 2}}, {}}, ByName: map[string]flaggedBin{"a": {}}, Last: &bin{},
		Held: map[string]any{"list": []any{1.0, "x", nil}}, Raw: json.RawMessage("1"), From: big.NewInt(5), To: big.NewInt(7),
		Times: []time.Time{time.Unix(1, 0)}, Owner: &owner{Name: "ann", Visits: map[string]int{}},
	}
}

func TestADigestShowsEachChangeInPlace(t *testing.T) {
	t.Parallel()
	list := func(s shelf) []any { return s.Held.(map[string]any)["list"].([]any) }

	for name, change := range map[string]func(shelf){
		"a value":            func(s shelf) { s.Counts["a"]++ },
		"swapped values":     func(s shelf) { s.Counts["a"], s.Counts["b"] = 2, 1 },
		"a new zero":         func(s shelf) { s.Counts["d"] = 0 },
		"a deleted zero":     func(s shelf) { delete(s.Counts, "c") },
		"swapped elements":   func(s shelf) { s.Bins[0], s.Bins[1] = s.Bins[1], s.Bins[0] },
		"an array":           func(s shelf) { s.Bins[0].N = [2]int{2, 1} },
		"a bool":             func(s shelf) { s.Last.Open = true },
		"an unstored flag":   func(s shelf) { s.ByName["a"] = flaggedBin{dirty: true} },
		"a type":             func(s shelf) { list(s)[0] = float32(1) },
		"nil to empty":       func(s shelf) { list(s)[2] = []any{} },
		"raw JSON":           func(s shelf) { s.Raw[0] = '2' },
		"swapped marshalers": func(s shelf) { s.From.SetInt64(7); s.To.SetInt64(5) },
		"a time":             func(s shelf) { s.Times[0] = s.Times[0].Add(1) },
		"a name":             func(s shelf) { s.Owner.Name = "bob" },
	} {
		t.Run(name, func(t *testing.T) {
			s := newShelf()
			before := jsonvalue.DigestOf(&s)
			assert.Equal(t, before.Partial, false)
			assert.Equal(t, jsonvalue.DigestOf(&s), before)

			change(s)
			assert.Equal(t, jsonvalue.DigestOf(&s) == before, false)
		})
	}
}

func TestADigestIgnoresWhatAMarshalMethodLeavesOut(t *testing.T) {
	t.Parallel()
	s := newShelf()
	before := jsonvalue.DigestOf(&s)

	s.Owner.Total++
	s.Owner.Visits["home"]++
	assert.Equal(t, jsonvalue.DigestOf(&s), before)
}

func TestADigestDoesNotMarshalAZeroState(t *testing.T) {
	t.Parallel()
	assert.Equal(t, jsonvalue.DigestOf(&unset{}).Partial, false)
}

func TestADigestIsPartialIfItMustNotReadEverything(t *testing.T) {
	t.Parallel()
	type indexed struct {
		Index map[string]int `json:"-"`
	}
	loop := []any{nil}
	loop[0] = loop

	for name, test := range map[string]struct {
		value any
		want  bool
	}{
		"no index":                {indexed{}, false},
		"an index":                {indexed{map[string]int{}}, true},
		"a flag":                  {flaggedBin{}, false},
		"a flag behind a pointer": {&flaggedBin{}, true},
		"a flag in a slice":       {[]flaggedBin{{}}, true},
		"a cycle":                 {loop, true},
	} {
		t.Run(name, func(t *testing.T) { assert.Equal(t, jsonvalue.DigestOf(&test.value).Partial, test.want) })
	}
}

func TestWhichValuesShareMemory(t *testing.T) {
	t.Parallel()
	a, b := newShelf(), newShelf()
	a.Bins, b.Bins = []bin{}, []bin{} // All empty slices may have one address.
	assert.Equal(t, jsonvalue.Share(&a, &b), false)

	b.Held = []any{a.Last}
	assert.Equal(t, jsonvalue.Share(&a, &b), true)
}

func TestOnlyAnAssignedCopyIsTheSame(t *testing.T) {
	t.Parallel()
	original := newShelf()
	copied := original
	copied.Counts["a"]++
	assert.Equal(t, jsonvalue.Same(&original, &copied), true)

	for name, change := range map[string]func(*shelf){
		"an equal map":    func(s *shelf) { s.ByName = map[string]flaggedBin{"a": {}} },
		"a shorter slice": func(s *shelf) { s.Bins = s.Bins[:1] },
		"an interface":    func(s *shelf) { s.Held = map[string]any{} },
	} {
		t.Run(name, func(t *testing.T) {
			copied := original
			change(&copied)
			assert.Equal(t, jsonvalue.Same(&original, &copied), false)
		})
	}
}

// tags marshals itself, and hides its slice.
type tags struct{ names []string }

func (t tags) MarshalJSON() ([]byte, error) { return json.Marshal(t.names) }

func TestADigestTellsWhetherAnAppendWouldWriteInPlace(t *testing.T) {
	t.Parallel()
	full, roomy := []string{"a"}, make([]string, 1, 2)

	for name, test := range map[string]struct {
		value any
		want  bool
	}{
		"a full slice":         {full, false},
		"a slice with room":    {roomy, true},
		"one in a map":         {map[string][]string{"a": full, "b": roomy}, true},
		"a full, hidden one":   {tags{full}, false},
		"a hidden one with it": {tags{roomy}, true},
	} {
		t.Run(name, func(t *testing.T) { assert.Equal(t, jsonvalue.DigestOf(&test.value).SpareCapacity, test.want) })
	}
}
