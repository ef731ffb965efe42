package snapshot_test

import (
	"encoding/json"
	"math"
	"math/big"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim/internal/snapshot"
)

func same[T any](a, b T) bool { return snapshot.Of(a).Equal(snapshot.Of(b)) }

type rounded int

func (rounded) String() string { return "some" }

type fragile struct{ text *string }

func (f fragile) MarshalText() ([]byte, error) { return []byte(*f.text), nil }

type tree struct {
	Parent *tree `json:"-"`
	name   string
	cache  int `json:"-"`
}

func TestEqual(t *testing.T) {
	t.Parallel()
	now := time.Now()
	tests := []struct {
		name      string
		got, want bool
	}{
		{"nil and an empty slice", same(nil, []byte{}), true},
		{"nil and a pointer to an empty map", same(nil, &map[int]int{}), true},
		{"two zeros", same(0, math.Copysign(0, -1)), true},
		{"two zones", same(now, now.In(time.FixedZone("", 60))), true},
		{"types in an any", same[any]([]int{1}, []any{1.0}), true},
		{"respelled JSON", same(json.RawMessage(`{"a":1e2,"b":[]}`), json.RawMessage(`{"b": null, "a": 100}`)), true},
		{"a cache", same(tree{cache: 1}, tree{}), true},

		{"nil and a pointer to zero", same(nil, new(int)), false},
		{"a nanosecond", same(now, now.Add(1)), false},
		{"the order of a slice", same([]int{1, 2}, []int{2, 1}), false},
		{"the order in an any", same[any]([]int{1, 2}, []int{2, 1}), false},
		{"members in an any", same[any](map[string]bool{"a": true}, map[string]bool{"a": false}), false},
		{"a number and its text", same[any](1, "1"), false},
		{"where a string ends", same([]string{"a b"}, []string{"a", "b"}), false},
		{"the last digit", same(big.NewInt(1<<60), big.NewInt(1<<60+1)), false},
		{"what String hides", same[rounded](1, 2), false},
		{"an unexported field", same(tree{name: "a"}, tree{}), false},
	}
	for _, test := range tests {
		if test.got != test.want {
			t.Errorf("%s: got %v, want %v", test.name, test.got, test.want)
		}
	}
}

func TestText(t *testing.T) {
	t.Parallel()
	loop := &tree{name: "\x1b[2J\n"}
	loop.Parent = loop

	assert.Equal(t, snapshot.Text(loop), `{Parent:(cycle) name:"\x1b[2J\n"}`)
	assert.Equal(t, snapshot.Text(map[string]any{"b": time.Second, "a": big.NewInt(7)}), `map["a":*big.Int(7) "b":time.Duration(1s)]`)
	assert.Equal(t, snapshot.Text(fragile{}), "{text:nil}")
}
