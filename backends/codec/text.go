package codec

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"unicode/utf8"

	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// encoding/json writes U+FFFD in place of bytes that are not UTF-8, and reports no error. Up to Go 1.26 it writes that
// replacement as an escape, and a U+FFFD of the value as it is. From Go 1.27 on the two look the same. So the JSON
// can only rule a replacement out, and if it does not, the value decides:
//
//  1. A string that encoding/json writes itself must be UTF-8.
//  2. If those strings account for all marks in the JSON, nothing else was replaced.
//  3. Otherwise each part that marshals itself is encoded and decoded alone. Its strings do not decide, because it may
//     write binary ones as hexadecimal, or not at all. It is refused only if its copy shows the replacement.
//
// Decoding and comparing the whole value would be simpler. But it takes three times as long, and many healthy values
// are not read back equal: a time loses its monotonic reading, and an int in an any becomes a float64.

var errNotUTF8 = errors.New("text in it is not UTF-8")

// The two forms of the replacement.
const (
	escapedMark = `\ufffd`
	plainMark   = "\ufffd"
)

// countMarks returns how often text has something that the encoding/json of this build may have written as a
// replacement. An escape behind a backslash counts too, because JSON may be quoted again, as by the tag option string.
func countMarks[Text string | []byte](text Text, count func(text, mark Text) int) int {
	marks := count(text, Text(escapedMark))
	if jsonvalue.V2 {
		marks += count(text, Text(plainMark))
	}
	return marks
}

// checkWritten returns an error if v, which has this shape, would not be read back from stored, its JSON. metInvalid
// is the result of jsonvalue.Marshal.
func (s *shape) checkWritten(v reflect.Value, stored []byte, metInvalid bool) error {
	if s.quoting {
		metInvalid = !utf8.Valid(stored)
	}

	marks := 0
	if !jsonvalue.V2 || s.opaque || s.dynamic { // Otherwise metInvalid covers all text.
		marks = countMarks(stored, bytes.Count)
	}
	if marks == 0 && !metInvalid && !s.doubtful {
		return nil
	}

	var quick inspection
	err := inspect(v, &quick)
	if err == nil && (metInvalid || marks != 0 && marks != quick.marks) {
		err = inspect(v, &inspection{readsBack: true})
	}

	if err != nil && isReadBackEqual(v.Addr()) { // An UnmarshalJSON may restore a part that would be lost alone.
		return nil
	}
	return err
}

func inspectString(in *inspection, v reflect.Value) error {
	text := v.String()
	if isPlainASCII(text) {
		return nil
	}
	if !utf8.ValidString(text) {
		return errNotUTF8
	}
	in.marks += countMarks(text, strings.Count)
	return nil
}

// isPlainASCII reports whether text is short ASCII without a backslash. Most strings are, and one loop is faster for
// them than the three calls that others need.
func isPlainASCII(text string) bool {
	const short = 32
	if len(text) > short {
		return false
	}

	for i := range len(text) {
		if text[i] >= utf8.RuneSelf || text[i] == '\\' {
			return false
		}
	}
	return true
}

// inspectRaw accepts any json.RawMessage, because it is read back with the bytes that it has.
func inspectRaw(in *inspection, v reflect.Value) error {
	in.marks += countMarks(v.Bytes(), bytes.Count)
	return nil
}

// replacesText reports whether the value behind pointer, which marshals itself, is read back with replacements.
func replacesText(pointer reflect.Value) bool {
	text, _ := json.Marshal(pointer.Interface()) // The value around it was encoded.
	if countMarks(text, bytes.Count) == 0 && utf8.Valid(text) {
		return false
	}

	decoded, again, ok := readBack(text, pointer.Type().Elem())
	if !ok { // It may be held by an any, or be prepared by the UnmarshalJSON of a type around it.
		decoded, again, ok = readBack(text, reflect.TypeFor[any]())
	}

	// An escape that was in the value is written again. One that replaced something has become the character.
	escape := []byte(escapedMark)
	return ok && (bytes.Count(again, escape) < bytes.Count(text, escape) || losesText(pointer, decoded))
}

// readBack decodes text into a new t, and returns a pointer to that and its JSON. ok is false if either step fails.
func readBack(text []byte, t reflect.Type) (decoded reflect.Value, again []byte, ok bool) {
	defer func() { _ = recover() }() // The methods may not work on a new t.

	decoded = reflect.New(t)
	if unmarshal(text, decoded.Interface()) != nil {
		return decoded, nil, false
	}
	again, err := json.Marshal(decoded.Interface())
	return decoded, again, err == nil
}
