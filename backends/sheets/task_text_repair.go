package sheets

import (
	"bytes"
	"encoding/json"
	"reflect"
	"sync"
	"unicode/utf8"
)

// repairsText reports whether the MarshalJSON of v has itself replaced the invalid bytes of its text, as
// strings.ToValidUTF8 does. encoded is the JSON of v.
//
// From Go 1.27 on, that JSON looks the same as if encoding/json had replaced them. But encoding/json writes one U+FFFD
// for each invalid byte. So a copy of v with more of them has the same JSON only if they never reach encoding/json.
func repairsText(v reflect.Value, encoded []byte) (repairs bool) {
	defer func() { _ = recover() }() // The method may not work on a copy.

	trial := reflect.New(v.Type())
	trial.Elem().Set(v)
	if !doubleInvalidBytesIn(trial.Elem()) {
		return false
	}

	again, err := json.Marshal(trial.Interface())
	return err == nil && bytes.Equal(again, encoded)
}

// doubleInvalidBytesIn changes the texts that [holdsSourceOf] can find in v, an addressable shallow copy. It writes to
// no memory that v shares with the original. It returns false if v holds a lock, which may have been copied while locked.
func doubleInvalidBytesIn(v reflect.Value) bool {
	v = reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem() // This makes an unexported field settable.
	if _, isLock := reflect.TypeAssert[sync.Locker](v.Addr()); isLock {
		return false
	}

	switch kind := v.Kind(); {
	case kind == reflect.String:
		v.SetString(string(doubleInvalidBytes([]byte(v.String()))))
	case kind == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
		v.SetBytes(doubleInvalidBytes(v.Bytes()))
	case kind == reflect.Pointer && v.Elem().Kind() == reflect.String:
		text := reflect.New(v.Type().Elem())
		text.Elem().Set(v.Elem())
		v.Set(text)
		return doubleInvalidBytesIn(text.Elem())
	case kind == reflect.Interface && !v.IsNil():
		held := reflect.New(v.Elem().Type()).Elem()
		held.Set(v.Elem())
		ok := doubleInvalidBytesIn(held)
		v.Set(held)
		return ok
	case kind == reflect.Struct:
		for _, field := range v.Fields() {
			if !doubleInvalidBytesIn(field) {
				return false
			}
		}
	}
	return true
}

// doubleInvalidBytes returns a copy of text in which each byte that is not UTF-8 is followed by another.
func doubleInvalidBytes(text []byte) (doubled []byte) {
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		doubled = append(doubled, text[:size]...)
		if r == utf8.RuneError && size == 1 {
			doubled = append(doubled, 0xff)
		}
		text = text[size:]
	}
	return doubled
}
