package codec

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"time"
)

// Until 1893, Berlin was 53 minutes and 28 seconds ahead of UTC. RFC 3339 has no seconds in an offset, so encoding/json
// writes the zero time in that zone as 0001-01-01T00:53:28+00:53, which is another instant. This file finds such *odd*
// times, and utc.go rewrites them.

// errOddTime ends a search at the first odd time. Encode returns it only if that time cannot be rewritten.
var errOddTime = errors.New("a time in it has a zone whose offset has seconds, which JSON drops: convert that time to UTC")

var timeType = reflect.TypeFor[time.Time]()

// oddTimes returns [errOddTime] for a value that has such a time.
var oddTimes = search{
	forValue: func(at place, inside step) step {
		if inside == nil && at.marshals() { // Otherwise ForJSON shows its times.
			return planOwnTimes(at.Type)
		}
		return inside
	},
	forKey:    planOwnTimes,
	entersAny: true,
}

// hasOddTime reports whether v has an odd time. text is the JSON of v. Looking at it first spares values whose times are
// all in UTC the search, which is slower for maps.
func hasOddTime(v reflect.Value, text []byte) bool {
	return mayHaveOffset(text) && oddTimes.run(nil, v) != nil
}

// mayHaveOffset reports whether text has something like the +02:00 of a time outside UTC.
func mayHaveOffset(text []byte) bool {
	for _, sign := range []byte("+-") {
		rest := text
		for i := bytes.IndexByte(rest, sign); i >= 0; i = bytes.IndexByte(rest, sign) {
			rest = rest[i+1:]
			if len(rest) > 2 && rest[2] == ':' && rest[1] != '"' { // A name such as "line-2" is followed by a colon too.
				return true
			}
		}
	}
	return false
}

// planOwnTimes returns the step for a type that marshals itself.
func planOwnTimes(t reflect.Type) step {
	indexes := ownTimes(t)
	if indexes == nil {
		return nil
	}

	return func(_ *inspection, v reflect.Value) error {
		for _, index := range indexes {
			if _, isOdd := timeIn(fieldAt(v, index)); isOdd {
				return errOddTime
			}
		}
		return nil
	}
}

// ownTimes returns the indexes of the times in a type that marshals itself, such as the field Time of a pgtype.Timestamptz.
// For a time itself, that is one empty index.
//
// It follows no pointer but an embedded *time.Time. The type's method may not follow them either, or only under a lock.
func ownTimes(t reflect.Type) (indexes [][]int) {
	if t.Kind() != reflect.Struct {
		return nil
	}
	if t.ConvertibleTo(timeType) {
		return [][]int{nil}
	}

	for _, f := range kept(t) {
		switch {
		case f.Anonymous && f.Type == reflect.PointerTo(timeType):
			indexes = append(indexes, f.Index)
		case f.IsExported(), f.Anonymous && !f.Type.ConvertibleTo(timeType):
			for _, inner := range ownTimes(f.Type) {
				indexes = append(indexes, slices.Concat(f.Index, inner))
			}
		}
	}
	return indexes
}

// fieldAt is FieldByIndex, but returns v for an empty index.
func fieldAt(v reflect.Value, index []int) reflect.Value {
	for _, i := range index {
		v = v.Field(i)
	}
	return v
}

// timeIn returns the time in v, which is one of those that [ownTimes] finds.
func timeIn(v reflect.Value) (t time.Time, isOdd bool) {
	v = reflect.Indirect(v)
	if !v.IsValid() {
		return t, false
	}

	t, ok := reflect.TypeAssert[time.Time](v)
	if !ok {
		t, _ = reflect.TypeAssert[time.Time](v.Convert(timeType))
	}
	_, offset := t.Zone()
	return t, offset%60 != 0
}
