package codec_test

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/fold"
)

// These types hold text, each in another way.
type (
	label    struct{ text string }         // by MarshalText
	digest   struct{ binary, name string } // The first is written as hexadecimal, so any bytes are read back.
	compound struct{ A, B string }         // a key whose text is JSON
	set      map[string]bool               // a sorted list
	blob     []byte                        // a string
	byHand   string                        // put between quotes as it is
)

func (l label) MarshalText() ([]byte, error)     { return []byte(l.text), nil }
func (l *label) UnmarshalText(text []byte) error { l.text = string(text); return nil }

func (d digest) MarshalJSON() ([]byte, error) {
	return json.Marshal([2]string{hex.EncodeToString([]byte(d.binary)), d.name})
}

func (d *digest) UnmarshalJSON(text []byte) error {
	var parts [2]string
	if err := json.Unmarshal(text, &parts); err != nil {
		return err
	}
	binary, err := hex.DecodeString(parts[0])
	*d = digest{string(binary), parts[1]}
	return err
}

func (c compound) MarshalText() ([]byte, error) { return json.Marshal([2]string{c.A, c.B}) }
func (c *compound) UnmarshalText(text []byte) error {
	return json.Unmarshal(text, &[2]*string{&c.A, &c.B})
}

func (s set) MarshalJSON() ([]byte, error) { return json.Marshal(slices.Sorted(maps.Keys(s))) }
func (s *set) UnmarshalJSON(text []byte) error {
	var members []string
	err := json.Unmarshal(text, &members)
	*s = set{}
	for _, member := range members {
		(*s)[member] = true
	}
	return err
}

func (b blob) MarshalJSON() ([]byte, error) { return json.Marshal(string(b)) }
func (b *blob) UnmarshalJSON(text []byte) error {
	var s string
	err := json.Unmarshal(text, &s)
	*b = blob(s)
	return err
}

func (h byHand) MarshalJSON() ([]byte, error) { return []byte(`"` + h + `"`), nil }

func (h *byHand) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, (*string)(h)) }

// A kind is a type, with a function that draws its values. They differ from what is read back only by their text: for
// example, no any holds an int, and no container is nil.
type kind struct {
	reflect.Type
	draw func(*rapid.T) reflect.Value
}

func kindOf[T any](draw func(*rapid.T) T) kind {
	return kind{reflect.TypeFor[T](), func(t *rapid.T) reflect.Value { return reflect.ValueOf(new(draw(t))).Elem() }}
}

// drawText draws mostly valid text, so that many values have no invalid text, or just one.
func drawText(t *rapid.T) string {
	valid := []string{"a", "ë", "\ufffd", `\ufffd`, `\`, "ufffd", `"`, "<", "\x00", "\u2028", "😀", strings.Repeat("x", 33)}
	pieces := rapid.SliceOfN(rapid.SampledFrom(valid), 0, 3).Draw(t, "text")
	if rapid.IntRange(0, 9).Draw(t, "damage") == 5 {
		at := rapid.IntRange(0, len(pieces)).Draw(t, "at")
		pieces = slices.Insert(pieces, at, string(rapid.SliceOfN(rapid.ByteMin(0x80), 1, 3).Draw(t, "bytes")))
	}
	return strings.Join(pieces, "")
}

// drawUnescaped draws text that can stand between quotes in compact JSON.
func drawUnescaped(t *rapid.T) string {
	return strings.NewReplacer(`\`, "", `"`, "", "<", "", "\x00", "", "\u2028", "").Replace(drawText(t))
}

var keyKinds = []kind{
	kindOf(drawText),
	kindOf(func(t *rapid.T) name { return name(drawText(t)) }),
	kindOf(func(t *rapid.T) int64 { return rapid.Int64().Draw(t, "int") }),
	kindOf(func(t *rapid.T) label { return label{drawText(t)} }),
	kindOf(func(t *rapid.T) compound { return compound{drawText(t), drawText(t)} }),
	kindOf(func(t *rapid.T) time.Time { return time.Unix(int64(rapid.Int32().Draw(t, "time")), 0).UTC() }),
}

var leafKinds = slices.Concat(keyKinds, v2Kinds, fragileKinds, []kind{
	kindOf(func(t *rapid.T) float64 { return rapid.Float64().Draw(t, "float") }),
	kindOf(func(t *rapid.T) []byte { return []byte(drawText(t)) }),
	kindOf(func(t *rapid.T) json.Number { return json.Number(fmt.Sprint(rapid.Uint64().Draw(t, "number"))) }),
	kindOf(func(t *rapid.T) nullable { return nullable{drawText(t)} }),
	kindOf(func(t *rapid.T) digest { return digest{drawText(t), drawText(t)} }),
	kindOf(func(t *rapid.T) set { return set{drawText(t): true, drawText(t): true} }),
	kindOf(func(t *rapid.T) blob { return blob(drawText(t)) }),
	kindOf(func(t *rapid.T) byHand { return byHand(drawUnescaped(t)) }),
	kindOf(func(t *rapid.T) *guarded { return &guarded{entries: []string{drawText(t), drawText(t)}} }),
	kindOf(func(t *rapid.T) struct{ *Public } { return struct{ *Public }{&Public{drawText(t)}} }),
	kindOf(func(t *rapid.T) any { return map[string]any{drawText(t): []any{drawText(t), 1.5}} }),
	kindOf(func(t *rapid.T) json.RawMessage {
		escape := rapid.SampledFrom([]string{"", `\ufffd`, `\ud800`}).Draw(t, "escape")
		return json.RawMessage(`"` + drawUnescaped(t) + escape + `"`)
	}),
	kindOf(func(t *rapid.T) (r fold.Recent[string, nullable]) {
		return r.Add(drawText(t), nullable{drawText(t)}, 9).Add(drawText(t), nullable{}, 9)
	}),
})

// drawKind draws a type that has at most depth containers around its leaves.
func drawKind(t *rapid.T, depth int) kind {
	container := "none"
	if depth > 0 {
		container = rapid.SampledFrom([]string{"none", "struct", "map", "slice", "array", "pointer"}).Draw(t, "container")
	}

	switch container {
	case "struct":
		return drawStructKind(t, depth)
	case "map":
		return mapKind(keyKinds[drawIndex(t, keyKinds)], drawKind(t, depth-1))
	case "slice", "array":
		return pairKind(drawKind(t, depth-1), container == "slice")
	case "pointer":
		inner := drawKind(t, depth-1)
		return kind{reflect.PointerTo(inner.Type), func(t *rapid.T) reflect.Value { return inner.draw(t).Addr() }}.addressable()
	}
	return leafKinds[drawIndex(t, leafKinds)]
}

// drawIndex spreads its draws over all kinds, where rapid alone would prefer the first few.
func drawIndex(t *rapid.T, kinds []kind) int {
	return int(rapid.Uint32().Draw(t, "kind") % uint32(len(kinds)))
}

// addressable returns k with values that are in variables.
func (k kind) addressable() kind {
	return kind{k.Type, func(t *rapid.T) reflect.Value {
		v := reflect.New(k.Type).Elem()
		v.Set(k.draw(t))
		return v
	}}
}

func mapKind(key, element kind) kind {
	typ := reflect.MapOf(key.Type, element.Type)
	return kind{typ, func(t *rapid.T) reflect.Value {
		m := reflect.MakeMap(typ)
		for range 2 {
			m.SetMapIndex(key.draw(t), element.draw(t))
		}
		return m
	}}.addressable()
}

// pairKind returns the kind of an array or a slice with two elements.
func pairKind(element kind, isSlice bool) kind {
	array := kind{reflect.ArrayOf(2, element.Type), nil}
	array.draw = func(t *rapid.T) reflect.Value {
		v := reflect.New(array.Type).Elem()
		v.Index(0).Set(element.draw(t))
		v.Index(1).Set(element.draw(t))
		return v
	}
	if !isSlice {
		return array
	}
	return kind{reflect.SliceOf(element.Type), func(t *rapid.T) reflect.Value { return array.draw(t).Slice(0, 2) }}.addressable()
}

func drawStructKind(t *rapid.T, depth int) kind {
	var fields []reflect.StructField
	var kinds []kind
	for _, fieldName := range []string{"A", "B", "C"} {
		k := drawKind(t, depth-1)
		tags := []string{"", "tagged" + fieldName, ",omitzero"}
		if k.Type != reflect.TypeFor[byHand]() && k.Type != reflect.TypeFor[*byHand]() { // Go 1.26 cannot read these with it.
			tags = append(tags, ",string")
		}
		tag := reflect.StructTag(fmt.Sprintf("json:%q", rapid.SampledFrom(tags).Draw(t, "tag")))
		fields = append(fields, reflect.StructField{Name: fieldName, Type: k.Type, Tag: tag})
		kinds = append(kinds, k)
	}

	typ := reflect.StructOf(fields)
	return kind{typ, func(t *rapid.T) reflect.Value {
		v := reflect.New(typ).Elem()
		for i, k := range kinds {
			v.Field(i).Set(k.draw(t))
		}
		return v
	}}
}

// A value is stored if and only if encoding/json reads it back equal.
func TestLosslessEncoding_AValueIsRefusedOrReadBackEqual(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		for range 5 {
			checkRoundTrip(t, drawKind(t, 3).draw(t).Addr().Interface())
		}
	})
}

func checkRoundTrip(t *rapid.T, pointer any) {
	text, err := json.Marshal(pointer)
	decoded := reflect.New(reflect.TypeOf(pointer).Elem()).Interface()
	roundTrips := err == nil && json.Unmarshal(text, decoded) == nil && reflect.DeepEqual(decoded, pointer)

	c := codec.JSONVariant(pointer)
	stored, err := c.Encode(pointer)
	if roundTrips != (err == nil) {
		t.Fatalf("a %T as %q: got %v, but it is read back equal: %v", pointer, text, err, roundTrips)
	}
	if err != nil {
		return
	}

	back, err := c.Decode(stored)
	if err != nil || !reflect.DeepEqual(back, pointer) || string(stored) != string(text) {
		t.Fatalf("a %T: got %q and %v, want %q, read back equal", pointer, stored, err, text)
	}
}
