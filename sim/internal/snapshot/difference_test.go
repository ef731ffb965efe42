package snapshot_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim/internal/snapshot"
)

func difference[T any](before, after T) string {
	return snapshot.Difference("s", snapshot.Of(before), snapshot.Of(after))
}

func TestDifference(t *testing.T) {
	t.Parallel()
	type hall struct {
		At    time.Time
		Seats map[string][]int
	}
	type seats = map[string][]int
	named := time.Unix(0, 0).In(time.FixedZone("CET", 3600))
	fixed := named.In(time.FixedZone("", 3600))

	tests := []struct{ got, want string }{
		{difference(hall{}, hall{}), ""},
		{difference(hall{named, seats{"a": {1, 2}}}, hall{fixed, seats{"a": {1, 3}}}), `s.Seats["a"][1] was 2, and is now 3`},
		{difference(hall{At: named}, hall{At: fixed}), "s.At was 1970-01-01T01:00:00+01:00 (CET), and is now 1970-01-01T01:00:00+01:00 (a fixed offset)"},
		{difference(hall{Seats: seats{}}, hall{}), "s.Seats was map[], and is now map[] (nil)"},
		{difference(seats{"b": {1}}, seats{"a": {1}}), `s["a"] was absent, and is now [1]`},
		{difference([]int{1, 2}, []int{1}), "s[1] was 2, and is now absent"},
		{difference(nil, &tree{}), `s was nil, and is now {Parent:nil name:""}`},
		{difference([]any{1, 2}, []any{1.0, 2.0}), "s[0] was int(1), and is now float64(1); s[1] was int(2), and is now float64(2)"},
		{difference[rounded](1, 2), "s was some (1), and is now some (2)"},
	}
	for _, test := range tests {
		assert.Equal(t, test.got, test.want)
	}
}

func TestLongValuesAreShortened(t *testing.T) {
	t.Parallel()
	padding := strings.Repeat("€", 5000)
	padded := func(word string) json.RawMessage { return json.RawMessage(`"` + padding + word + padding + `"`) }
	got := difference(padded("one"), padded("two"))

	if !strings.Contains(got, "one") || !strings.Contains(got, "two") {
		t.Errorf("got %s, want both words", got)
	}
	for _, text := range []string{got, snapshot.Of(padding).String(), snapshot.Sprintf("%q", padding)} {
		if len(text) > 300 || !utf8.ValidString(text) {
			t.Errorf("got %q, want a short and valid text", text)
		}
	}
}

// These have the shape of generated protobuf code. The core must not depend on that module.
type (
	MessageState struct{ info *int }
	generated    struct {
		state     MessageState
		hidden    int
		sizeCache int32
	}
	handWritten generated
)

func (*generated) ProtoMessage() {}

func TestOnlyTheCachesOfAMessageAreIgnored(t *testing.T) {
	t.Parallel()
	assert.Equal(t, same(&generated{}, &generated{state: MessageState{info: new(1)}, sizeCache: 2}), true)
	assert.Equal(t, same(&generated{}, &generated{hidden: 1}), false)
	assert.Equal(t, same(handWritten{}, handWritten{sizeCache: 2}), false)
}
