package tables

import (
	"encoding"
	"math"
	"reflect"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/goferry/goferry/backends/sheets/internal/ecma"
	"github.com/goferry/goferry/backends/sheets/internal/serial"
)

// cellOf returns the value of a field as a cell holds it, or why no cell can. The reason does not
// quote the value.
func cellOf(v reflect.Value) (cell any, problem string) {
	text, isText := v.Addr().Interface().(encoding.TextMarshaler)
	switch {
	case isText:
		b, err := text.MarshalText()
		if err != nil {
			return nil, "the value has no text form" // The error may quote the value.
		}
		return textCell(withExactOffset(string(b), text))
	case v.Kind() == reflect.String:
		return textCell(v.String())
	case v.Kind() == reflect.Bool:
		return v.Bool(), ""
	case v.CanFloat():
		f := v.Float()
		if math.IsNaN(f) || math.IsInf(f, 0) {
			return nil, "the value is not a finite number"
		}
		return f, ""
	case v.CanInt() && v.Int() >= -ecma.MaxSafeInteger && v.Int() <= ecma.MaxSafeInteger:
		return float64(v.Int()), ""
	case v.CanUint() && v.Uint() <= ecma.MaxSafeInteger:
		return float64(v.Uint()), ""
	}
	return nil, "the integer is larger than a cell can hold"
}

func textCell(text string) (any, string) {
	switch {
	case !utf8.ValidString(text) || strings.ContainsAny(text, "\x00\x1f"):
		return nil, "the text has characters that a cell cannot hold"
	case text == "":
		return nil, "" // A blank cell and an empty text are one.
	}
	return text, ""
}

// setCell sets a field to the value of a cell. It reports false if the cell does not hold a value
// of the field's type. Text fields take numbers and bools, too, because people enter a number where
// a text is meant.
func setCell(v reflect.Value, cell any) bool {
	text, isScalar := ecma.String(cell)
	into, isText := v.Addr().Interface().(encoding.TextUnmarshaler)
	number, isNumber := cell.(float64)
	switch {
	case !isScalar:
		return false // The error of a formula.
	case v.Type() == reflect.TypeFor[time.Time]():
		t, ok := timeOf(cell)
		v.Set(reflect.ValueOf(t))
		return ok
	case isText:
		return into.UnmarshalText([]byte(text)) == nil
	case v.Kind() == reflect.String:
		v.SetString(text)
		return true
	case v.Kind() == reflect.Bool:
		b, ok := cell.(bool)
		v.SetBool(b)
		return ok
	case !isNumber:
		return false
	case v.CanFloat():
		v.SetFloat(number)
		return !v.OverflowFloat(number)
	case number != math.Trunc(number) || math.Abs(number) > ecma.MaxSafeInteger:
		return false
	case v.CanInt():
		v.SetInt(int64(number))
		return !v.OverflowInt(int64(number))
	}
	v.SetUint(uint64(number))
	return number >= 0 && !v.OverflowUint(uint64(number))
}

// withExactOffset returns text, which value has written, or the same instant in UTC if value is a time that text misstates.
// In most zones, the zero time and dates before 1900 have an offset with seconds, which RFC 3339 drops.
func withExactOffset(text string, value any) string {
	zoned, isTime := value.(interface { // A struct that embeds a time.Time has these methods too.
		Location() *time.Location
		UTC() time.Time
	})
	if !isTime {
		return text
	}
	if _, err := time.Parse(time.RFC3339, text); err != nil { // The struct has a format of its own, or embeds a nil pointer.
		return text
	}

	t := zoned.UTC().In(zoned.Location())
	exact, err := t.UTC().MarshalText()
	if _, offset := t.Zone(); offset%60 == 0 || err != nil || text != t.Format(time.RFC3339Nano) {
		return text
	}
	return string(exact)
}

// timeOf reads a date cell or ISO text.
func timeOf(cell any) (time.Time, bool) {
	if days, ok := cell.(float64); ok {
		return serial.Time(days)
	}
	text, _ := cell.(string)
	return serial.Parse(text)
}

// cellLike returns what replaces the cell old for the field v, whose usual encoding is cell: old
// itself if the field is unchanged, and a date cell if old is one and the time fits.
func cellLike(old any, v reflect.Value, cell any) any {
	if before := reflect.New(v.Type()).Elem(); setCell(before, old) {
		if same, _ := cellOf(before); same == cell {
			return old
		}
	}
	t, isTime := reflect.TypeAssert[time.Time](v)
	if _, isDate := old.(float64); isTime && isDate {
		if days, exact := serial.Days(t); exact {
			return days
		}
	}
	return cell
}
