package envelope_test

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/internal/service/envelope"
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
		readsBack(t, c, value)
	})
}

// readsBack checks that value is decoded unchanged, unless the encoder refuses it.
func readsBack[T any](t interface{ Fatalf(string, ...any) }, c codec.Codec[T, []byte], value T) {
	stored, err := c.Encode(value)
	if err != nil {
		return
	}
	if got, err := c.Decode(stored); err != nil || !reflect.DeepEqual(got, value) {
		t.Fatalf("%.500s was decoded to a different value, with error %v", stored, err)
	}
}

// Law ReadableData: whatever the encoders accept is decoded unchanged, at any depth.
func FuzzCodecs(f *testing.F) {
	f.Add("to", "type", []byte(`{"data":{"state":"\"data\":"}}`), uint16(0))
	f.Add(`"data":`, `\"state":`, []byte(`{"data":"]\\","state":[0]}`), uint16(9999))
	f.Add("<\u2028\x00", "", []byte(`null`), uint16(20_000))
	f.Add("\xff", "type", []byte(`1`), uint16(1))
	f.Add("", "\xff", []byte(`1`), uint16(1))
	f.Add("to", "type", []byte(nil), uint16(0))
	f.Fuzz(func(t *testing.T, text, name string, raw []byte, depth uint16) {
		var compact bytes.Buffer
		_ = json.Compact(&compact, raw) // It writes nothing for invalid JSON, which makes a missing value.
		data := envelope.JSON(strings.Repeat("[", int(depth)) + compact.String() + strings.Repeat("]", int(depth)))
		value, other, codecs := envelope.Value{Type: name, Data: data}, envelope.Value{Data: "0"}, envelope.Codecs()
		readsBack(t, codecs.Entries, &envelope.Entry{From: text, Command: value, Rejection: name, Detail: text})
		readsBack(t, codecs.Entries, &envelope.Entry{Events: []envelope.Value{value, other}, Messages: []envelope.Message{
			{To: text, Command: value}, {To: name, Compensation: []envelope.Value{other, value}},
		}})
		readsBack(t, codecs.States, envelope.Head{State: data})
		readsBack(t, codecs.States, envelope.Head{State: "1", Previous: envelope.Snapshot{Offset: 1, State: data}})
	})
}

func TestOnlyEntriesMayHaveUnknownFields(t *testing.T) {
	t.Parallel()
	got, err := envelope.Codecs().Entries.Decode([]byte(`{"time":1,"new":{},"messages":[{"to":"b","new":2,"command":{"data":3,"new":4}}]}`))
	want := &envelope.Entry{Time: 1, Messages: []envelope.Message{{To: "b", Command: envelope.Value{Data: "3"}}}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
	if _, err := envelope.Codecs().States.Decode([]byte(`{"version":0,"state":1,"new":2}`)); err == nil {
		t.Error("got no error for a state with an unknown field")
	}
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
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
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
