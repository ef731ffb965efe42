package codec_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/internal/assert"
)

// refusalOf returns the error of encoding v. Its witness comes first in the JSON, so the test fails before it exhausts
// the memory if encoding/json is given v.
func refusalOf[T any](v T) error {
	type witnessed struct {
		Witness witness
		Value   T
	}
	return assert.Err(codec.JSON[witnessed]().Encode(witnessed{Witness: witness{armed: true}, Value: v}))
}

// witness fails the encoding, if it is armed.
type witness struct{ armed bool }

func (w witness) MarshalJSON() ([]byte, error) {
	if w.armed {
		return []byte("the encoding has begun"), nil
	}
	return []byte("0"), nil
}

func (*witness) UnmarshalJSON([]byte) error { return nil }

// draft keeps its earlier versions, so its JSON doubles with each edit.
type draft struct {
	Text string
	Undo []draft `json:",omitempty"`
}

func edited(times int) (d draft) {
	for range times {
		d = draft{"a", append(slices.Clip(d.Undo), d)}
	}
	return d
}

func TestJSONRefusesDoublySharedNodesBeforeItWritesThem(t *testing.T) {
	t.Parallel()
	assert.ErrorContains(t, refusalOf(edited(25)), "would repeat more than 128 MiB")
}

func TestJSONWritesSharedNodesThatRepeatLess(t *testing.T) {
	t.Parallel()
	stored, err := codec.JSON[draft]().Encode(edited(10))

	assert.NoError(t, err)
	assert.Equal(t, string(stored), string(assert.Value(json.Marshal(edited(10)))))
}

func TestJSONRefusesMoreThanAGibibyteBeforeItWritesIt(t *testing.T) {
	t.Parallel()
	type file struct{ Name, Text string }
	text := strings.Repeat("a", 1<<20)
	files := map[int]*file{}
	for i := range 1100 {
		files[i] = &file{Text: text}
	}

	tests := map[string]error{
		"strings":         refusalOf(slices.Repeat([]string{text}, 1100)),
		"bytes in base64": refusalOf(slices.Repeat([][]byte{[]byte(text)}, 800)),
		"fields in a map": refusalOf(files),
		"in an any":       refusalOf[any](slices.Repeat([]any{text}, 1100)),
	}
	for name, err := range tests {
		t.Run(name, func(t *testing.T) {
			assert.ErrorIs(t, err, backends.ErrTooLarge)
			assert.ErrorContains(t, err, "more than 1 GiB")
		})
	}
}
