package jsonvalue_test

import (
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/base/jsonvalue"
	"pgregory.net/rapid"
)

type (
	inner struct{ N int }
	Outer struct {
		N int `json:",omitempty"`
	}
	state struct {
		inner
		Counts map[string]int `json:"the-counts,omitempty"`
		Lists  map[int][]int
		Any    any
		Float  struct{ F float64 } `json:",omitzero"`
		Times  []time.Time
		When   *time.Time `json:",omitzero"`
		List   *[]string
		Next   *state
		Big    *big.Int
		Upper  upper
		Keyed  map[time.Time]int
		Cache  int `json:"-"`
	}
)

type upper string

func (u *upper) UnmarshalText(text []byte) error {
	*u = upper(strings.ToUpper(string(text)))
	return nil
}

func TestPreserved(t *testing.T) {
	t.Parallel()
	list, cycle := []int{1, 2}, &state{}
	cycle.Next = cycle
	preserved, day := jsonvalue.Preserved(reflect.TypeFor[state]()), time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC)
	for _, s := range []state{
		{},
		{inner: inner{1}, Counts: map[string]int{"a": 1}, Lists: map[int][]int{1: list, 2: {}, 3: nil}},
		{Any: map[string]any{"a": []any{1.5, "b", true, nil}}},
		{Upper: "A", Times: []time.Time{day, {}}, When: &day, List: &[]string{}, Next: &state{Next: &state{}}},
	} {
		var decoded state
		data, err := json.Marshal(s)
		if err := errors.Join(err, json.Unmarshal(data, &decoded)); err != nil || !preserved(s) || !reflect.DeepEqual(decoded, s) {
			t.Errorf("%s: got %v, %v and %+v, want it preserved", data, preserved(s), err, decoded)
		}
	}
	for name, s := range map[string]state{
		"omitted empty map":  {Counts: map[string]int{}},
		"shared slice":       {Lists: map[int][]int{1: list[:1], 2: list[1:]}},
		"int in an any":      {Any: []any{map[string]any{"a": 1}}},
		"nil map in an any":  {Any: map[string]any(nil)},
		"negative zero":      {Float: struct{ F float64 }{math.Copysign(0, -1)}},
		"monotonic clock":    {Times: []time.Time{time.Now()}},
		"named zone":         {Times: []time.Time{day.In(time.FixedZone("CET", 3600))}},
		"omitted zero time":  {When: new(time.Time)},
		"pointer to nil":     {List: new([]string)},
		"cycle":              *cycle,
		"lossy unmarshaler":  {Upper: "a"},
		"marshaler":          {Big: big.NewInt(1)},
		"marshaler as a key": {Keyed: map[time.Time]int{day: 1}},
		"unstored field":     {Cache: 1},
	} {
		if preserved(s) {
			t.Errorf("%s: got preserved", name)
		}
	}
	if jsonvalue.Preserved(reflect.TypeFor[struct{ *Outer }]())(struct{ *Outer }{&Outer{}}) {
		t.Error("embedded pointer: got preserved")
	}
}

func TestCheckBounds(t *testing.T) {
	t.Parallel()
	cycle, loop, wide := map[string]any{}, new(any), any("leaf")
	cycle["a"], *loop = cycle, loop
	for range 100 {
		wide = []any{wide, wide}
	}
	tests := map[string]struct {
		value any
		want  error
	}{
		"cycle":          {cycle, jsonvalue.ErrTooDeep},
		"pointer cycle":  {loop, jsonvalue.ErrTooDeep},
		"2^100 leaves":   {wide, jsonvalue.ErrTooLong},
		"string":         {struct{ S string }{strings.Repeat("x", 1<<20)}, jsonvalue.ErrTooLong},
		"raw JSON":       {make(json.RawMessage, 1<<20), jsonvalue.ErrTooLong},
		"number":         {json.Number(strings.Repeat("1", 1<<20)), jsonvalue.ErrTooLong},
		"unstored cycle": {struct{ unexported any }{cycle}, nil},
	}
	for name, tt := range tests {
		if err := jsonvalue.CheckBounds(reflect.ValueOf(tt.value), 1<<16); !errors.Is(err, tt.want) {
			t.Errorf("%s: got %v, want %v", name, err, tt.want)
		}
	}
}

// CheckBounds must never refuse a value whose encoding fits.
func TestScanAndBoundsAgreeWithTheEncoding(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringOf(rapid.RuneFrom([]rune(`a"\[]{},`))).Draw(t, "text")
		value, depth := any(text), rapid.IntRange(0, 5).Draw(t, "depth")
		for range depth {
			value = rapid.SampledFrom([]any{[]any{value, 1}, map[string]any{text: value}, &struct{ V any }{value}}).Draw(t, "level")
		}
		data, _ := json.Marshal(value)
		if length, got := jsonvalue.Scan(string(data) + `,"next":[[1]]}`); length != len(data) || got != depth {
			t.Fatalf("%s: got length %d and depth %d", data, length, got)
		}
		if err := jsonvalue.CheckBounds(reflect.ValueOf(value), len(data)); err != nil {
			t.Fatalf("%s: %v", data, err)
		}
	})
}
