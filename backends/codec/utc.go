package codec

import (
	"bytes"
	"cmp"
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
	"sync"

	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// This file rewrites the odd times of times.go in UTC. It goes through a value and its JSON side by side.
//
// Encoding a copy with other times would miss those in a fold.Recent, whose contents cannot be set. Replacing a time's text
// wherever it occurs would also change a string with that text, or a time that was decoded from it earlier.

// inUTC returns text, which is the JSON of v, with the odd times in UTC. It returns [errOddTime] if a year would leave the
// range of RFC 3339, or if text is not laid out as v is, which only a ForJSON can cause.
func inUTC(v reflect.Value, text []byte) ([]byte, error) {
	if !hasOddTime(v, text) {
		return text, nil
	}

	at := place{v.Type(), v.CanAddr()}
	switch kind := at.Kind(); {
	case kind == reflect.Pointer, kind == reflect.Interface:
		return inUTC(v.Elem(), text)
	case at.Type == timeType:
		return timeInUTC(v, text)
	case at.marshals():
		return marshalerInUTC(v, text)
	case kind == reflect.Map:
		return mapInUTC(v)
	case kind == reflect.Struct:
		return structInUTC(v, text)
	}
	return listInUTC(v, text)
}

// timeInUTC is [inUTC] for a time.Time, as a value or as a key.
func timeInUTC(v reflect.Value, text []byte) ([]byte, error) {
	t, isOdd := timeIn(v)
	if !isOdd {
		return text, nil
	}

	written, _ := t.MarshalJSON() // If it fails, text is something else.
	rewritten, err := t.UTC().MarshalJSON()
	if err != nil || !bytes.Equal(written, text) {
		return nil, errOddTime
	}
	return rewritten, nil
}

func marshalerInUTC(v reflect.Value, text []byte) ([]byte, error) {
	if parts, _ := jsonvalue.PartsOf(v); hasOddTime(parts, text) {
		// Only the lengths are compared, because a set or a ciphertext is written differently each time.
		written, err := json.Marshal(parts.Interface())
		if err != nil || len(written) != len(text) {
			return nil, errOddTime
		}
		return inUTC(parts, text)
	}

	return ownTimesInUTC(v, text, func(copied reflect.Value) ([]byte, error) {
		if v.CanAddr() {
			copied = copied.Addr()
		}
		return json.Marshal(copied.Interface())
	})
}

var timestamp = regexp.MustCompile(`\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)`)

// ownTimesInUTC is [inUTC] for a value or a key that marshals itself. It encodes a copy whose odd times are in UTC.
//
// A method may write only the date of a time, and in UTC a birthday of 1880 would move to the day before. So the new
// text is taken only if it differs in nothing but timestamps.
func ownTimesInUTC(v reflect.Value, text []byte, encode func(reflect.Value) ([]byte, error)) ([]byte, error) {
	rewritten, err := encode(copyInUTC(v))
	if err != nil { // In UTC, the year is below 0 or above 9999.
		return nil, errOddTime
	}

	if !bytes.Equal(timestamp.ReplaceAll(text, nil), timestamp.ReplaceAll(rewritten, nil)) {
		return text, nil
	}
	return rewritten, nil
}

// copyInUTC returns a shallow copy of v in which the odd ones of its [ownTimes] are in UTC.
func copyInUTC(v reflect.Value) reflect.Value {
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)

	for _, index := range ownTimes(v.Type()) {
		field := fieldAt(copied, index)
		t, isOdd := timeIn(field)
		switch {
		case !isOdd:
		case field.Kind() == reflect.Pointer: // What it points to belongs to the caller.
			field.Set(reflect.ValueOf(new(t.UTC())))
		default:
			field.Set(reflect.ValueOf(t.UTC()).Convert(field.Type()))
		}
	}
	return copied
}

func listInUTC(v reflect.Value, text []byte) (_ []byte, err error) {
	items := splitArray(text)
	if len(items) != v.Len() {
		return nil, errOddTime
	}

	for i := range items {
		items[i], err = inUTC(v.Index(i), items[i])
		if err != nil {
			return nil, err
		}
	}
	return joinArray(items), nil
}

func structInUTC(v reflect.Value, text []byte) (_ []byte, err error) {
	pairs := splitObject(text)
	if pairs == nil {
		return nil, errOddTime
	}

	members := namedMembersOf(v.Type())
	for i, p := range pairs {
		pairs[i].value, err = inUTC(memberNamed(p.unquotedName(), v, members), p.value)
		if err != nil {
			return nil, err
		}
	}
	return joinObject(pairs), nil
}

var namedMembers sync.Map // of map[string]member, by reflect.Type

// namedMembersOf returns the members of a struct by their names in JSON. A catch-all has the empty name.
func namedMembersOf(t reflect.Type) map[string]member {
	if known, ok := namedMembers.Load(t); ok {
		return known.(map[string]member)
	}

	members := map[string]member{}
	for _, m := range membersOf(place{t, false}) {
		name := ""
		if m.catchAll == nil {
			name = jsonvalue.Name(m.StructField)
		}
		members[name] = m
	}
	namedMembers.Store(t, members)
	return members
}

// memberNamed returns the part of the struct v that is written under this name, or the zero Value.
func memberNamed(name string, v reflect.Value, members map[string]member) reflect.Value {
	m, ok := members[name]
	if !ok {
		m, ok = members[""]
	}
	if !ok {
		return reflect.Value{}
	}

	field, _ := v.FieldByIndexErr(m.Index) // It is the zero Value behind a nil pointer.
	if m.catchAll == nil {
		return field
	}
	if field = reflect.Indirect(field); field.Kind() != reflect.Map {
		return reflect.Value{}
	}
	return field.MapIndex(reflect.ValueOf(name).Convert(m.catchAll.Key()))
}

// mapInUTC encodes the entries one by one, because the names in the JSON do not tell which key each belongs to. It
// returns [errOddTime] if two keys would get the same name, since one entry would be lost.
func mapInUTC(v reflect.Value) ([]byte, error) {
	type entry struct {
		pair
		sortKey string
	}

	var sorted []entry
	for key, element := range v.Seq2() {
		p, err := entryInUTC(key, element)
		if err != nil {
			return nil, err
		}
		sorted = append(sorted, entry{p, p.unquotedName()})
	}
	slices.SortFunc(sorted, func(a, b entry) int { return cmp.Compare(a.sortKey, b.sortKey) })

	pairs := make([]pair, len(sorted))
	for i, e := range sorted {
		if i > 0 && e.sortKey == sorted[i-1].sortKey {
			return nil, errOddTime
		}
		pairs[i] = e.pair
	}
	return joinObject(pairs), nil
}

func entryInUTC(key, element reflect.Value) (pair, error) {
	p, err := encodeEntry(key, element)
	if err != nil {
		return p, err
	}

	switch {
	case key.Type() == timeType:
		p.name, err = timeInUTC(key, p.name)
	case key.Kind() == reflect.Struct && mayHaveOffset(p.name):
		p.name, err = ownTimesInUTC(key, p.name, encodeKey)
	}
	if err != nil {
		return p, err
	}

	p.value, err = inUTC(element, p.value)
	return p, err
}

func encodeKey(key reflect.Value) ([]byte, error) {
	p, err := encodeEntry(key, reflect.ValueOf(true))
	return p.name, err
}

func encodeEntry(key, element reflect.Value) (pair, error) {
	text, err := json.Marshal(mapWith(key, element).Interface())
	if err != nil {
		return pair{}, err
	}
	return splitObject(text)[0], nil
}
