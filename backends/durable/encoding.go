package durable

import (
	"bytes"
	"fmt"
	"reflect"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/failure"
)

// orDefault returns c, or the result of newDefault if c is the zero value. It calls newDefault only then,
// because that panics for types that the default does not support.
//
// It panics if c has only one of its two functions. field names the codec in that message.
func orDefault[T, Stored any](
	field string, c codec.Codec[T, Stored], newDefault func() codec.Codec[T, Stored],
) codec.Codec[T, Stored] {
	switch {
	case c.Encode == nil && c.Decode == nil:
		return newDefault()
	case c.Encode == nil || c.Decode == nil:
		panic(fmt.Sprintf("durable: the codec of %s has only one of Encode and Decode", field))
	}
	return c
}

// textCodec returns the codec for the keys or IDs of a log: c or the default, wrapped in [codec.Checked]. If K is
// string and c is the zero value, the result passes each string on unchanged, and so needs no such wrapper.
func textCodec[K comparable](field string, c codec.Codec[K, string]) codec.Codec[K, string] {
	unchanged := func(text string) (string, error) { return text, nil }
	forStrings := codec.Codec[string, string]{Encode: unchanged, Decode: unchanged}

	plain, isString := any(forStrings).(codec.Codec[K, string])
	useDefault := c.Encode == nil && c.Decode == nil
	if isString && useDefault {
		return plain
	}
	return codec.Checked(orDefault(field, c, codec.Text[K]))
}

// encode encodes the result of calling value(). It takes a function because computing the value may run the
// user's code, such as the function that derives a view.
//
// A panic in that function or in the codec is returned as an error. It is recovered here, where it is certain that
// nothing has been sent to the engine. Code further up the stack could not tell whether a write had happened.
func encode[T, Stored any](c codec.Codec[T, Stored], value func() T) (stored Stored, err error) {
	defer failure.Recover(&err)
	return c.Encode(value())
}

// encodeBytes is like encode, but never returns nil bytes. A codec may encode an empty value as nil, and an engine
// would take nil to mean that there is no value.
func encodeBytes[T any](c codec.Codec[T, []byte], value func() T) ([]byte, error) {
	encoded, err := encode(c, value)
	if encoded == nil {
		encoded = []byte{}
	}
	return encoded, err
}

// isStoredAs reports whether the bytes in stored are an encoding of what value() returns. They are if they
// decode to the same thing as a fresh encoding of that result. It fails if the result cannot be encoded and decoded.
func isStoredAs[T any](c codec.Codec[T, []byte], value func() T, stored []byte) (bool, error) {
	encoded, err := encodeBytes(c, value)
	if err != nil {
		return false, err
	}
	if bytes.Equal(encoded, stored) {
		return true, nil
	}

	// A codec may encode one value in several ways, so different bytes do not prove a difference.
	want, err := c.Decode(encoded)
	if err != nil {
		return false, err
	}
	// Stored bytes that cannot be decoded are a difference, not a failure of the comparison.
	got, err := c.Decode(stored)
	return err == nil && reflect.DeepEqual(got, want), nil
}
