package columns

import (
	"bytes"
	"database/sql"
	"database/sql/driver"
	"math/big"
	"reflect"
	"regexp"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
)

// pgx can write some fields that it cannot read. The integer 19 comes back from a numeric(12, 2) as "19.00", and a Scanner
// that has written bytes to a text column is given a string. Every duplicate would fail, so such a text gets further attempts.

// read sets field from a text that is not NULL, and reports whether it could.
func (v *converter) read(c conversion, text []byte, field reflect.Value) bool {
	if v.decode(c, text, field) == nil {
		return true
	}

	if hasFractions(c.oid) {
		text = numberPattern.ReplaceAllFunc(text, asIntegerIfWhole)
		field.SetZero()
		if v.decode(c, text, field) == nil {
			return true
		}
	}

	for _, value := range v.driverValuesOf(c.oid, text) {
		if scanAsWritten(value, field) == nil {
			return true
		}
	}
	return v.readDocument(c, text, field)
}

func hasFractions(oid uint32) bool {
	switch oid {
	case pgtype.NumericOID, pgtype.Float4OID, pgtype.Float8OID,
		pgtype.NumericArrayOID, pgtype.Float4ArrayOID, pgtype.Float8ArrayOID, pgtype.NumrangeOID:
		return true
	}
	return false
}

// numberPattern matches a number without its sign, also inside an array or a range.
var numberPattern = regexp.MustCompile(`\d+(\.\d+)?(e[+-]\d+)?`)

func asIntegerIfWhole(text []byte) []byte {
	number, ok := new(big.Rat).SetString(string(text))
	if !ok || !number.IsInt() {
		return text
	}
	return number.Num().Append(nil, 10)
}

// driverValuesOf returns the results of a Valuer that may have been stored as text.
func (v *converter) driverValuesOf(oid uint32, text []byte) []driver.Value {
	var raw []byte // For a bytea, it differs from text.
	if v.types.Scan(oid, pgtype.TextFormatCode, text, &raw) != nil {
		return nil
	}
	values := []driver.Value{raw, string(raw)}

	var moment time.Time
	if v.types.Scan(oid, pgtype.TextFormatCode, text, &moment) == nil {
		values = append(values, moment)
	}
	if integer, err := strconv.ParseInt(string(text), 10, 64); err == nil {
		values = append(values, integer)
	}
	if float, err := strconv.ParseFloat(string(text), 64); err == nil {
		values = append(values, float)
	}
	return values
}

// scanAsWritten gives value to the Scanner in field. It fails unless the field would then write a value of the same type,
// because another type may have another meaning: to a UUID, any 16 bytes are valid.
func scanAsWritten(value driver.Value, field reflect.Value) (err error) {
	defer recoverMisfit(&err)

	scanner, scans := emptied(field).Addr().Interface().(sql.Scanner)
	valuer, writes := scanner.(driver.Valuer)
	if !scans || !writes || scanner.Scan(value) != nil {
		return errMisfit
	}

	written, err := valuer.Value()
	if err != nil || reflect.TypeOf(written) != reflect.TypeOf(value) {
		return errMisfit
	}
	return nil
}

// readDocument is for a named string or []byte that holds JSON or XML. pgx writes it as it is, but tries to unmarshal into it.
func (v *converter) readDocument(c conversion, text []byte, field reflect.Value) bool {
	isDocument := c.oid == pgtype.JSONOID || c.oid == pgtype.JSONBOID || c.oid == pgtype.XMLOID
	target := emptied(field)
	_, scans := target.Addr().Interface().(sql.Scanner)

	switch {
	case !isDocument || scans:
		return false
	case target.Kind() == reflect.String:
		target.SetString(string(text))
	case isBytes(target.Type()):
		target.SetBytes(bytes.Clone(text))
	default:
		return false
	}

	written, err := v.encode(c, field)
	return err == nil && bytes.Equal(written, text)
}

// emptied discards what a failed attempt has left in field, and returns the zero value behind its pointers.
func emptied(field reflect.Value) reflect.Value {
	field.SetZero()
	for field.Kind() == reflect.Pointer {
		field.Set(reflect.New(field.Type().Elem()))
		field = field.Elem()
	}
	return field
}
