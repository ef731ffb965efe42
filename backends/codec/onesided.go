package codec

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// A type is *one-sided* if its unmarshal method may not be made for the JSON that the type is written as. A Price that reads
// the 12.50 of a request as 1250 cents is written as 1250, and read back as 125000. A struct that embeds a type with an
// UnmarshalJSON inherits that method, which reads none of the struct's other fields.
//
// An address that is read in lower case has the same methods as that Price, and is healthy. So the type cannot decide, and
// values are tried: readback.go judges one, and pattern.go chooses which.

// oneSidedParts returns an error for the first one-sided part that would not be read back. It skips what an any holds,
// because that is not decoded into its own type.
var oneSidedParts = search{
	forValue:   func(at place, inside step) step { return planOneSided(at, positionOf(at), inside) },
	forPointee: func(at place, inside step) step { return planOneSided(at, asPointee, inside) },
	forKey:     planOneSidedKey,
}

func isOneSided(at place) bool {
	return jsonvalue.Unmarshals(at.Type) && (!at.marshals() || embedsUnmarshaler(at.Type))
}

func isOneSidedKey(t reflect.Type) bool {
	return readsText(t) && (t.Kind() == reflect.String || embedsUnmarshaler(t))
}

func embedsUnmarshaler(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && slices.ContainsFunc(slices.Collect(t.Fields()), lendsUnmarshal)
}

// lendsUnmarshal reports whether the struct that has f may inherit an unmarshal method from it.
func lendsUnmarshal(f reflect.StructField) bool {
	t := f.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return f.Anonymous && jsonvalue.Unmarshals(t)
}

func planOneSidedKey(t reflect.Type) step {
	if !isOneSidedKey(t) {
		return nil
	}
	return trying(place{t, false}, asKey)
}

// planOneSided adds the trial of a one-sided type to inside, the step for its parts.
func planOneSided(at place, pos position, inside step) step {
	if !isOneSided(at) {
		return inside
	}

	try := trying(at, pos)
	if inside == nil {
		return try
	}

	return func(in *inspection, v reflect.Value) error {
		// The parts come first, so that the error names the innermost type. But the method of v may read a part without
		// that part's own method.
		if err := inside(in, v); err != nil && !keepsText(v, pos) {
			return err
		}
		return try(in, v)
	}
}

// trying returns the step that tries each value of a type whose pattern is new.
func trying(at place, pos position) step {
	patternOf := planPattern(at)
	var passed patterns

	return func(_ *inspection, v reflect.Value) error {
		p := patternOf(v)
		if passed.covers(p) {
			return nil
		}
		if !isReadBack(v, pos) {
			return notReadByItsMethod(v)
		}
		passed.add(p)
		return nil
	}
}

func notReadByItsMethod(v reflect.Value) error {
	cure := "give the type a marshal method that agrees with it, or store only values that it accepts"
	if embedsUnmarshaler(v.Type()) {
		cure = "give the embedded field a name, or give the type marshal and unmarshal methods of its own that agree"
	}
	if v.IsZero() {
		cure = "this one is unset, so set it, or tag its field omitzero; otherwise " + cure
	}
	return fmt.Errorf("the unmarshal method of %v does not read back what is written: %s", v.Type(), cure)
}
