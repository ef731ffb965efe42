package codec_test

import (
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
