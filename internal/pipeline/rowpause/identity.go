package rowpause

import (
	"reflect"
	"unsafe"
)

// identityOf returns a comparable value that tells the store env from the others that a pipeline is used with. That is env
// itself, unless it cannot be compared, as a struct with a function or a map cannot. Such a store is identified by its
// bytes, which all its copies share.
//
// Treating those stores as one would let a test's throttled fake delay the rows of the next test.
func identityOf(env any) any {
	value := reflect.ValueOf(env)
	if value.Comparable() {
		return env
	}

	addressable := reflect.New(value.Type()).Elem()
	addressable.Set(value)
	return rawIdentity{value.Type(), string(appendBytes(nil, addressable))}
}

// rawIdentity stands for a value that is not comparable.
type rawIdentity struct {
	of    reflect.Type
	bytes string
}

// appendBytes appends the memory of value, without the padding between its fields, which a copy need not preserve.
func appendBytes(bytes []byte, value reflect.Value) []byte {
	if value.Kind() != reflect.Struct {
		start := (*byte)(value.Addr().UnsafePointer())
		return append(bytes, unsafe.Slice(start, value.Type().Size())...)
	}

	for i := range value.NumField() {
		bytes = appendBytes(bytes, value.Field(i))
	}
	return bytes
}
