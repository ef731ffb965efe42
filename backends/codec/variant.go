package codec

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
)

// JSONVariant is [JSON] for one implementation of the interface T: the dynamic type of sample.
// Encode returns an error for any other type. The type is not stored, so the caller must record
// which codec it used. JSONVariant panics if sample is nil, or if JSON would for its type.
func JSONVariant[T any](sample T) Codec[T, []byte] {
	t := reflect.TypeOf(sample)
	if t == nil {
		panic("codec: JSONVariant: sample is nil")
	}
	marshal := marshalerOf(t)
	return Codec[T, []byte]{
		Encode: func(v T) ([]byte, error) {
			if reflect.TypeOf(v) != t {
				return nil, fmt.Errorf("codec: a %T is not a %v", v, t)
			}
			pointer := reflect.New(t)
			pointer.Elem().Set(reflect.ValueOf(v))
			return marshal(pointer.Interface())
		},
		Decode: func(stored []byte) (T, error) {
			pointer := reflect.New(t)
			err := unmarshal(stored, pointer.Interface())
			return pointer.Elem().Interface().(T), err
		},
	}
}

// marshalerOf checks t and returns its encoder. That takes a pointer, so that methods with a
// pointer receiver count, in the fields of t too.
func marshalerOf(t reflect.Type) func(pointer any) ([]byte, error) {
	shape := newShape()
	if err := shape.check(place{t, true}, t.String()); err != nil {
		panic("codec: JSON: " + err.Error())
	}
	return func(pointer any) ([]byte, error) {
		if shape.dynamic {
			if err := checkHeld(reflect.ValueOf(pointer).Elem(), t.String()); err != nil {
				return nil, fmt.Errorf("codec: JSON: %w", err)
			}
		}
		stored, err := json.Marshal(pointer)
		switch {
		case err != nil:
			return nil, fmt.Errorf("codec: a %v: %w", t, err)
		case hasReplacement(stored) && !roundTrips(t, stored):
			return nil, fmt.Errorf("codec: a %v: text in it is not UTF-8", t)
		}
		return stored, nil
	}
}

func unmarshal(stored []byte, pointer any) error {
	d := json.NewDecoder(bytes.NewReader(stored))
	d.DisallowUnknownFields()
	if err := d.Decode(pointer); err != nil {
		return err
	}
	// Asking the decoder for another token would grow its buffer.
	if len(bytes.Trim(stored[d.InputOffset():], " \t\r\n")) > 0 {
		return errors.New("codec: more than one JSON value")
	}
	return nil
}

// roundTrips reports whether a t that is decoded from stored is encoded as stored again. If so, the
// replacement in stored was in the value, as it may be in a json.RawMessage. A string would hold
// the character instead, which is written without an escape.
func roundTrips(t reflect.Type, stored []byte) bool {
	pointer := reflect.New(t).Interface()
	if unmarshal(stored, pointer) != nil {
		return false
	}
	again, err := json.Marshal(pointer)
	return err == nil && bytes.Equal(again, stored)
}
