package columns

import (
	"encoding/json"
	"fmt"
	"reflect"
	"sync"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goferry/goferry/backends"
)

// Values travel as texts, which the server casts. One array per column could hold no arrays, and would need its type
// registered with pgx, which the query modes for poolers do not use.

// PinFormats is a select list that makes the server write, until the end of the transaction, texts that pgx can read. It
// leaves the time zone alone, on which defaults and triggers may depend.
const PinFormats = `set_config('DateStyle', 'ISO', true), set_config('IntervalStyle', 'postgres', true),
	set_config('bytea_output', 'hex', true), set_config('extra_float_digits', '1', true)`

// ValueError says that a value and its column do not fit. It never quotes the value.
type ValueError struct{ err error }

func (e *ValueError) Error() string { return e.err.Error() }
func (e *ValueError) Unwrap() error { return e.err }

func (c *column) valueError(cause error, problem string) error {
	return &ValueError{fmt.Errorf("%w: the column %q %s", cause, c.Name, problem)}
}

// typeMaps has values of *pgtype.Map, which is not safe for concurrent use.
var typeMaps = sync.Pool{New: func() any { return pgtype.NewMap() }}

// Encode returns the body of row for [Layout.Insert], or a [*ValueError]. The body is the literal of a text[].
func (l *Layout) Encode(row reflect.Value) ([]byte, error) {
	types := typeMaps.Get().(*pgtype.Map)
	defer typeMaps.Put(types)

	literal := append(make([]byte, 0, 128), '{')
	scratch := make([]byte, 0, 64)
	for i, c := range l.written {
		text, err := types.Encode(c.codecOID(types), pgtype.TextFormatCode, valueOf(row.FieldByIndex(c.field), c.NotNull), scratch)
		if err != nil {
			return nil, c.valueError(backends.ErrInvalid, "cannot hold the value of its field")
		}

		if i > 0 {
			literal = append(literal, ',')
		}
		literal = appendElement(literal, text)
	}
	return append(literal, '}'), nil
}

func appendElement(literal, text []byte) []byte {
	if text == nil {
		return append(literal, "NULL"...)
	}

	literal = append(literal, '"')
	for _, b := range text {
		if b == '"' || b == '\\' {
			literal = append(literal, '\\')
		}
		literal = append(literal, b)
	}
	return append(literal, '"')
}

// valueOf returns what pgx is to encode for field.
func valueOf(field reflect.Value, notNull bool) any {
	value := field.Interface()
	raw, _ := value.(json.RawMessage)

	switch {
	case !notNull && string(raw) == "null": // That is what the JSON of a waiting row makes of nil.
		return nil
	case notNull && field.Kind() == reflect.Slice && field.IsNil():
		return reflect.MakeSlice(field.Type(), 0, 0).Interface()
	case notNull && field.Kind() == reflect.Map && field.IsNil():
		return reflect.MakeMap(field.Type()).Interface()
	}
	return value
}

// Decode fills the zero value row from a body that [Layout.Select] has returned, or returns a [*ValueError]. The body is
// the literal of a record.
func (l *Layout) Decode(body []byte, row reflect.Value) error {
	types := typeMaps.Get().(*pgtype.Map)
	defer typeMaps.Put(types)

	texts := pgtype.NewCompositeTextScanner(types, body)
	for _, c := range l.read {
		if !texts.Next() || texts.Bytes() == nil {
			continue
		}

		target := row.FieldByIndex(c.field).Addr().Interface()
		if err := types.Scan(c.codecOID(types), pgtype.TextFormatCode, texts.Bytes(), target); err != nil {
			return c.valueError(backends.ErrUndecodable, "has a value that its field cannot hold")
		}
	}
	return nil
}

// codecOID takes a type that pgx does not know, such as an enum, for text.
func (c *column) codecOID(types *pgtype.Map) uint32 {
	switch _, known := types.TypeForOID(c.OID); {
	case known:
		return c.OID
	case c.IsArray:
		return pgtype.TextArrayOID
	}
	return pgtype.TextOID
}

// fits reports whether the zero value of a field can be written to c, and read again.
func (c *column) fits(field reflect.Type) bool {
	if field.Kind() == reflect.Pointer {
		field = field.Elem()
	}
	if field.Kind() == reflect.String { // It can hold the text of any type, but "" may not be one.
		return true
	}

	types := pgtype.NewMap()
	zero := reflect.New(field)
	text, err := types.Encode(c.codecOID(types), pgtype.TextFormatCode, valueOf(zero.Elem(), true), []byte{})
	return err == nil && (len(text) == 0 || types.Scan(c.codecOID(types), pgtype.TextFormatCode, text, zero.Interface()) == nil)
}
