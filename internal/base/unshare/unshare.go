// Package unshare copies keys and IDs, so that they share no memory with those of a caller.
//
// A string is normally immutable, but servers such as Fiber and fasthttp reuse the memory of a request's strings once its
// handler has returned. So whatever outlives a call keeps only copies.
//
// Every assignment to a map also replaces the stored key, even if an equal one is there. A map that outlives a call
// therefore needs a copy in each assignment, and not only in the first.
package unshare

import (
	"reflect"
	"strings"
)

// IsString reports whether the kind of T is string. The other functions copy only such values.
func IsString[T any]() bool { return reflect.TypeFor[T]().Kind() == reflect.String }

// Copy returns a copy of value if that is a string, and otherwise value itself, without an allocation.
func Copy[T any](value T) T {
	if !IsString[T]() {
		return value
	}

	text := reflect.ValueOf(&value).Elem()
	text.SetString(strings.Clone(text.String()))
	return value
}

// All replaces each of values with its [Copy]. The copies share one allocation.
func All[T any](values []T) {
	if !IsString[T]() {
		return
	}

	size := 0
	for i := range values {
		size += reflect.ValueOf(&values[i]).Elem().Len()
	}

	var joined strings.Builder
	joined.Grow(size)
	for i := range values {
		text := reflect.ValueOf(&values[i]).Elem()
		start := joined.Len()
		joined.WriteString(text.String())
		text.SetString(joined.String()[start:])
	}
}

// Pair returns copies of a key and an ID, which share one allocation.
func Pair(key, id string) (keyCopy, idCopy string) {
	var joined strings.Builder
	joined.Grow(len(key) + len(id))
	joined.WriteString(key)
	joined.WriteString(id)

	both := joined.String()
	return both[:len(key)], both[len(key):]
}
