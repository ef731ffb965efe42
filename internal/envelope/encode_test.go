package envelope_test

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/internal/envelope"
)

func TestCodecsAgreeWithEncodingJSON(t *testing.T) {
	t.Parallel()
	t.Run("head", agrees(envelope.Codecs().States))
	t.Run("entry", agrees(envelope.Codecs().Entries))
}

func agrees[T any](c codec.Codec[T, []byte]) func(*testing.T) {
	return rapid.MakeCheck(func(t *rapid.T) {
		var value T
		fill(t, reflect.ValueOf(&value).Elem())
		want, wantErr := json.Marshal(value)
		if got, err := c.Encode(value); err != nil || wantErr != nil || string(got) != string(want) {
			t.Fatalf("got %s, %v, want %s, %v", got, err, want, wantErr)
		}
	})
}

// fill uses reflection, so that the test fails for a new field that the encoder lacks.
func fill(t *rapid.T, v reflect.Value) {
	switch {
	case v.Type() == reflect.TypeFor[envelope.JSON]():
		v.SetString(rapid.SampledFrom([]string{`0`, `null`, `{"a":["\""]}`}).Draw(t, "JSON"))
	case v.Kind() == reflect.String:
		v.SetString(rapid.StringN(0, 3, -1).Draw(t, "text"))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(t, v.Elem())
	case v.CanInt():
		v.SetInt(rapid.Int64().Draw(t, "number"))
	case v.Kind() == reflect.Slice:
		for i := range rapid.IntRange(0, 3).Draw(t, "length") {
			v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
			fill(t, v.Index(i))
		}
	default:
		for field, value := range v.Fields() {
			tag := field.Tag.Get("json")
			if tag != "-" && (!strings.Contains(tag, ",omit") || rapid.Bool().Draw(t, field.Name)) {
				fill(t, value)
			}
		}
	}
}
