package codec

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// This file checks the values of doubtful types: those of which encoding/json loses some values and keeps others.
// Refusing the whole type would stop programs that store only the others.

// appendsWhatItMarshals reports whether the AppendText of v writes the text that its UnmarshalText is made for.
func appendsWhatItMarshals(v reflect.Value) bool {
	if v.Kind() != reflect.Struct {
		return false
	}
	defer func() { _ = recover() }() // MarshalText may be that of an embedded pointer that is nil.

	both, ok := reflect.TypeAssert[interface {
		encoding.TextAppender
		encoding.TextMarshaler
	}](jsonvalue.PointerTo(v))
	if !ok {
		return false
	}

	appended, _ := both.AppendText(nil) // encoding/json has called it without an error.
	marshaled, err := both.MarshalText()
	return err == nil && bytes.Equal(appended, marshaled)
}

// isReadBackEqual reports whether what pointer points to is decoded from its JSON as it is.
func isReadBackEqual(pointer reflect.Value) bool {
	defer func() { _ = recover() }() // A value whose decoding panics is not read back.

	text, err := json.Marshal(pointer.Interface())
	decoded := reflect.New(pointer.Type().Elem()).Interface()
	return err == nil && unmarshal(text, decoded) == nil && reflect.DeepEqual(decoded, pointer.Interface())
}

func notReadBack(t reflect.Type) error {
	return fmt.Errorf("a %v in it would not be read back: its AppendText, MarshalText and UnmarshalText must agree, and only the last may need a pointer", t)
}

// member is a field of a struct, or of a struct that it embeds. Its Index starts at the outer struct.
type member struct {
	reflect.StructField
	addressable bool
	catchAll    reflect.Type // the map or json.RawMessage, if the field is embedded to get the names that match no field
}

// membersOf returns the fields that encoding/json writes for a struct.
func membersOf(at place) (members []member) {
	for _, f := range kept(at.Type) {
		embedded := jsonvalue.Embedded(f)
		switch {
		case embedded != nil && embedded.Kind() == reflect.Struct:
			for _, m := range membersOf(place{embedded, at.addressable || f.Type.Kind() == reflect.Pointer}) {
				m.Index = slices.Concat(f.Index, m.Index)
				members = append(members, m)
			}
		case f.IsExported():
			members = append(members, member{f, at.addressable, embedded})
		}
	}
	return members
}

// checkCaughtNames returns an error if v, the value of catchAll, has a name that would be read into another member.
func checkCaughtNames(catchAll member, v reflect.Value, members []member) error {
	for _, name := range namesIn(v) {
		for _, m := range members {
			if m.catchAll == nil && jsonvalue.Matches(m.StructField, name) {
				return fmt.Errorf("its embedded field %s has a key that encoding/json would read as the field %s", catchAll.Name, m.Name)
			}
		}
	}
	return nil
}

// namesIn returns the keys of a map, or the names in a json.RawMessage that is empty or holds an object.
func namesIn(v reflect.Value) (names []string) {
	if v.Kind() != reflect.Map {
		var object map[string]json.RawMessage
		_ = json.Unmarshal(v.Bytes(), &object) // encoding/json has refused anything else.
		return slices.Collect(maps.Keys(object))
	}

	for key := range v.Seq() {
		names = append(names, key.String())
	}
	return names
}
