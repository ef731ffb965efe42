package codec_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
)

// keptJSON and keptText keep the bytes that they are given, although the interfaces of their methods forbid that.
type (
	keptJSON []byte
	keptText struct{ text *[]byte }
)

func (k keptJSON) MarshalJSON() ([]byte, error) { return k, nil }

func (k *keptJSON) UnmarshalJSON(text []byte) error {
	*k = text
	return nil
}

func (k keptText) MarshalText() ([]byte, error) { return *k.text, nil }

func (k *keptText) UnmarshalText(text []byte) error {
	k.text = &text
	return nil
}

func TestJSONValuesSurviveLaterDecodes(t *testing.T) {
	type node struct {
		Next *node `json:",omitempty"`
		Kept []keptJSON
	}

	survives[keptJSON](t, `"aaa"`)
	survives[keptText](t, `"aaa"`)
	survives[node](t, `{"Next":{"Kept":["aaa"]},"Kept":null}`)
	survives[[1]*keptText](t, `["aaa"]`)
	survives[map[string]keptJSON](t, `{"k":"aaa"}`)
	survives[map[keptText]int](t, `{"aaa":1}`)
	survives[fold.Recent[string, keptJSON]](t, `{"ids":["k"],"outputs":["aaa"]}`)

	survives[map[string]json.RawMessage](t, `{"aaa":"aaa"}`)
	survives[[]any](t, `["aaa"]`)
}

// survives checks that the value of stored does not change when its codec decodes other values.
func survives[T any](t *testing.T, stored string) {
	t.Helper()
	c := codec.JSON[T]()

	for range 10 { // The race detector makes a pool drop some of its values.
		first := assert.Value(c.Decode([]byte(stored)))
		assert.Value(c.Decode([]byte(strings.ReplaceAll(stored, "aaa", "bbb"))))

		if got := string(assert.Value(json.Marshal(first))); got != stored {
			t.Errorf("%T: got %s, want %s", first, got, stored)
			return
		}
	}
}
