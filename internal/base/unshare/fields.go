package unshare

import (
	"reflect"
	"strings"
)

// Fields returns value with copies of its strings, including those in its arrays and exported fields. It follows no
// pointer, slice or map. If those strings are all empty, it returns value itself, without an allocation.
func Fields(value any) any {
	original := reflect.ValueOf(value)
	hasText := false
	eachString(original, func(text reflect.Value) { hasText = hasText || text.Len() > 0 })
	if !hasText {
		return value
	}

	copied := reflect.New(original.Type()).Elem()
	copied.Set(original)
	eachString(copied, func(text reflect.Value) {
		if text.CanSet() {
			text.SetString(strings.Clone(text.String()))
		}
	})
	return copied.Interface()
}

// eachString calls visit for each string that is a part of value itself.
func eachString(value reflect.Value, visit func(reflect.Value)) {
	switch value.Kind() {
	case reflect.String:
		visit(value)

	case reflect.Struct:
		for i := range value.NumField() {
			eachString(value.Field(i), visit)
		}

	case reflect.Array:
		for i := range value.Len() {
			eachString(value.Index(i), visit)
		}
	}
}
