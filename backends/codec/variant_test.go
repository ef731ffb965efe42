package codec_test

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/goferry/goferry/backends/codec"
)

func TestJSONVariant(t *testing.T) {
	t.Parallel()
	type paid struct{ Cents int64 }
	for _, want := range []any{paid{1<<53 + 1}, &paid{2}, "text"} {
		c := codec.JSONVariant(want)
		stored, err := c.Encode(want)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := c.Decode(stored); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %#v, %v, want %#v", got, err, want)
		}
		for _, bad := range []any{nil, 1, "\xff"} {
			if _, err := c.Encode(bad); err == nil {
				t.Errorf("the codec of %T encoded %#v", want, bad)
			}
		}
	}
}

func TestJSONVariantIgnoresEarlierInput(t *testing.T) {
	t.Parallel()
	c, inputs := codec.JSONVariant(0), []string{"1", " 23", "4 \n", "5 6", "", "{", `"x"`, "7]", "null"}
	for _, earlier := range inputs {
		for _, input := range inputs {
			_, _ = c.Decode([]byte(earlier))
			var want int
			wantErr := json.Unmarshal([]byte(input), &want)
			if got, err := c.Decode([]byte(input)); (err == nil) != (wantErr == nil) || err == nil && got != want {
				t.Errorf("%q after %q: got %d, %v, want %d, %v", input, earlier, got, err, want, wantErr)
			}
		}
	}
}
