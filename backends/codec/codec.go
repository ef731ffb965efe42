// Package codec encodes and decodes the keys and values of durable stores.
//
// # Keys
//
// Equal keys must encode to the same text and different keys to different texts; otherwise two keys
// would share a record. [Text] accepts only types with this property. [Checked] enforces it for a
// custom codec by decoding every key that it encodes.
//
// # Values
//
// [JSON] rejects types and values for which encoding/json would silently lose data, such as
// unexported fields, invalid UTF-8 or a large integer in an any. It also rejects a stored value with
// an unknown field: during a rolling upgrade, an old process would otherwise erase that field on
// its next write.
package codec

import (
	"encoding"
	"fmt"
	"reflect"
	"strconv"
)

// Codec has the functions that turn a T into what is stored, and back. Both are needed. They must
// be pure, and may be called by any number of goroutines at once.
type Codec[T, Stored any] struct {
	Encode func(T) (Stored, error)
	Decode func(Stored) (T, error)
}

// Text returns a codec for keys of these types: strings, which are stored as they are; integers, in
// decimal; types that are defined as one of these, likewise; and others that have MarshalText and
// UnmarshalText, by these methods.
//
// Text panics if K is another type, and names it. Floats, pointers and interfaces may be equal
// without having the same text, or the other way round. For all others, such as structs, you have
// to choose a text, which later releases can read too.
func Text[K comparable]() Codec[K, string] {
	t := reflect.TypeFor[K]()
	switch kind := t.Kind(); {
	case kind == reflect.String:
		return Codec[K, string]{
			Encode: func(k K) (string, error) { return reflect.ValueOf(k).String(), nil },
			Decode: func(s string) (k K, err error) {
				reflect.ValueOf(&k).Elem().SetString(s)
				return k, nil
			},
		}
	case kind >= reflect.Int && kind <= reflect.Int64:
		return Codec[K, string]{
			Encode: func(k K) (string, error) { return strconv.FormatInt(reflect.ValueOf(k).Int(), 10), nil },
			Decode: func(s string) (k K, err error) {
				n, err := strconv.ParseInt(s, 10, t.Bits())
				reflect.ValueOf(&k).Elem().SetInt(n)
				return k, err
			},
		}
	case kind >= reflect.Uint && kind <= reflect.Uint64:
		return Codec[K, string]{
			Encode: func(k K) (string, error) { return strconv.FormatUint(reflect.ValueOf(k).Uint(), 10), nil },
			Decode: func(s string) (k K, err error) {
				n, err := strconv.ParseUint(s, 10, t.Bits())
				reflect.ValueOf(&k).Elem().SetUint(n)
				return k, err
			},
		}
	case hasText[K]():
		return Codec[K, string]{
			Encode: func(k K) (string, error) {
				text, err := any(&k).(encoding.TextMarshaler).MarshalText()
				return string(text), err
			},
			Decode: func(s string) (k K, err error) {
				return k, any(&k).(encoding.TextUnmarshaler).UnmarshalText([]byte(s))
			},
		}
	}
	panic(fmt.Sprintf("codec: Text: %v has no text by itself: it needs a codec of its own", t))
}

// hasText reports whether K has a text by its methods. It is false for pointers and interfaces,
// because a pointer to one of them has no methods.
func hasText[K any]() bool {
	_, marshals := any(new(K)).(encoding.TextMarshaler)
	_, unmarshals := any(new(K)).(encoding.TextUnmarshaler)
	return marshals && unmarshals
}

// Checked returns c with checks. Its Encode decodes what it has encoded, and returns an error if
// the result is not equal to the value, by reflect.DeepEqual. So two keys can never share a record,
// and no part of a body is lost.
//
// Its Decode returns an error for a text that Encode would write differently, such as "007" for the
// number 7. This holds only if Stored is comparable, as string is. Bytes are not checked, because
// another build may have encoded the same body differently.
func Checked[T, Stored any](c Codec[T, Stored]) Codec[T, Stored] {
	canonical := reflect.TypeFor[Stored]().Comparable()
	return Codec[T, Stored]{
		Encode: func(v T) (Stored, error) {
			stored, err := c.Encode(v)
			if err != nil {
				return stored, err
			}
			if back, err := c.Decode(stored); err != nil || !reflect.DeepEqual(back, v) {
				return stored, fmt.Errorf("codec: a %T would not be read back as it is", v)
			}
			return stored, nil
		},
		Decode: func(stored Stored) (T, error) {
			v, err := c.Decode(stored)
			if err != nil || !canonical {
				return v, err
			}
			if back, err := c.Encode(v); err != nil || any(back) != any(stored) {
				return v, fmt.Errorf("codec: Encode would store this %T as another text", v)
			}
			return v, nil
		},
	}
}
