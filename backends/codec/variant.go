package codec

import (
	"fmt"
	"reflect"
)

// JSONVariant is [JSON] for one implementation of the interface T: the dynamic type of sample.
// Encode returns an error for any other type. The type is not stored, so the caller must record
// which codec it used. JSONVariant panics if sample is nil, or if JSON would for its type.
//
// T may also be a concrete type. Unlike JSON, the codec always reuses its buffers, so UnmarshalJSON
// and UnmarshalText methods must copy the bytes that they keep, as their interfaces require.
func JSONVariant[T any](sample T) Codec[T, []byte] {
	t := reflect.TypeOf(sample)
	if t == nil {
		panic("codec: JSONVariant: sample is nil")
	}
	marshal := marshalerOf(t)
	if t == reflect.TypeFor[T]() {
		return typed[T](marshal, unmarshalPooled)
	}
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
			err := unmarshalPooled(stored, pointer.Interface())
			return pointer.Elem().Interface().(T), err
		},
	}
}
