// Package ecma converts spreadsheet values to text as ECMAScript's String() does, so that keys and
// payload fields compare in Go as they do in the scripts that share the spreadsheet: 7 and "7" are
// one key, 1e-7 is written 1e-7, and a blank cell, null and the empty string are one value.
package ecma

import (
	"encoding/json"
	"math"
	"strconv"
)

// MaxSafeInteger is the largest integer for which cells and ECMAScript can hold every smaller one
// exactly.
const MaxSafeInteger = 1<<53 - 1

// Number returns what String(f) returns in ECMAScript.
func Number(f float64) string {
	switch {
	case math.IsNaN(f):
		return "NaN"
	case math.IsInf(f, 1):
		return "Infinity"
	case math.IsInf(f, -1):
		return "-Infinity"
	case f == 0:
		return "0" // Negative zero, too.
	}
	text, _ := json.Marshal(f) // It follows ECMAScript's conversion, and cannot fail for a finite number.
	return string(text)
}

// String returns the text of a scalar, which is empty for nil. It returns false for any other
// value.
func String(v any) (string, bool) {
	switch v := v.(type) {
	case nil:
		return "", true
	case string:
		return v, true
	case bool:
		return strconv.FormatBool(v), true
	case float64:
		return Number(v), true
	}
	return "", false
}

// Equal reports whether two scalars have the same text. Other values are equal to nothing.
func Equal(a, b any) bool {
	x, ok := String(a)
	y, okToo := String(b)
	return ok && okToo && x == y
}

// LoneSurrogate reports whether a JSON text has an escaped half of a surrogate pair without the other
// half. ECMAScript keeps it, but Go replaces it by U+FFFD.
func LoneSurrogate(text string) bool {
	high := false // The escape just before was the first half of a pair.
	for len(text) > 0 {
		unit, size := uint64(0), 1
		if text[0] == '\\' && len(text) > 1 {
			if size = 2; text[1] == 'u' && len(text) >= 6 {
				unit, _ = strconv.ParseUint(text[2:6], 16, 16)
				size = 6
			}
		}
		if low := unit >= 0xDC00 && unit < 0xE000; low != high {
			return true
		}
		high = unit >= 0xD800 && unit < 0xDC00
		text = text[size:]
	}
	return high
}

// Finite returns v as a number, and false unless it is a finite float64. It does not convert text.
func Finite(v any) (float64, bool) {
	f, ok := v.(float64)
	return f, ok && !math.IsNaN(f) && !math.IsInf(f, 0)
}
