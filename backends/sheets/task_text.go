package sheets

import (
	"encoding"
	"encoding/json"
	"reflect"
	"strings"
	"unicode/utf8"
)

// replacesText reports whether encoding/json writes a row's value with U+FFFD in place of bytes that are not UTF-8.
//
// The JSON alone does not tell, because U+FFFD is also a valid character. Neither does the value alone, because its
// methods may write binary data as hexadecimal. codec.JSON does not fit here: it refuses types that only marshal.
func replacesText(value any) bool {
	switch value := value.(type) {
	case nil, bool, int, float64:
		return false
	case string:
		return !utf8.ValidString(value)
	}

	var written string
	encoded, err := json.Marshal(value)
	if err != nil || json.Unmarshal(encoded, &written) != nil || !strings.Contains(written, "\ufffd") {
		return false
	}

	source := textSource(reflect.ValueOf(value))
	return holdsSourceOf(written, source) && !repairsText(source, encoded)
}

// textSource returns the text that encoding/json has taken from v, or else the value whose method has made the JSON.
func textSource(v reflect.Value) reflect.Value {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		if v.IsNil() {
			return v
		}
		v = v.Elem()
	}

	receiver := v
	if v.CanAddr() {
		receiver = v.Addr()
	}
	_, writesJSON := reflect.TypeAssert[json.Marshaler](receiver)
	marshaler, writesText := reflect.TypeAssert[encoding.TextMarshaler](receiver)
	if writesJSON || !writesText {
		return v
	}

	text, _ := marshaler.MarshalText() // The value was encoded without an error.
	return reflect.ValueOf(text)
}

// holdsSourceOf reports whether v or one of its fields is invalid text that encoding/json turns into written. It follows
// pointers only to strings, because others may lead to a cycle, or to memory that other goroutines modify.
func holdsSourceOf(written string, v reflect.Value) bool {
	isSource := func(text string) bool { return text != written && string([]rune(text)) == written }

	switch v.Kind() {
	case reflect.String:
		return isSource(v.String())
	case reflect.Slice:
		return v.Type().Elem().Kind() == reflect.Uint8 && isSource(string(v.Bytes()))
	case reflect.Pointer:
		return v.Type().Elem().Kind() == reflect.String && holdsSourceOf(written, v.Elem())
	case reflect.Interface:
		return holdsSourceOf(written, v.Elem())
	case reflect.Struct:
		for _, field := range v.Fields() {
			if holdsSourceOf(written, field) {
				return true
			}
		}
	}
	return false
}
