package columns

import (
	"cmp"
	"database/sql/driver"
	"reflect"

	"github.com/jackc/pgx/v5/pgtype"
)

// A field of the wrong type would make every input a bad one, so it is refused when the table is opened. In doubt, it fits.

// conversion says how a field becomes the text of its column, and back.
type conversion struct {
	oid       uint32 // That of pgx's codec.
	notNull   bool
	byPointer bool // The method that encodes the field or its elements has a pointer receiver.

	dimensions int          // How many levels of slices make up an array.
	carrier    reflect.Type // See carrierOf.
}

// conversionOf takes a type that pgx does not know, such as an enum, for text.
func (c *column) conversionOf(field reflect.Type) (result conversion, fits bool) {
	v := &converter{types: newTypes()} // In one from the pool, pgx's cached plans could change the result.

	oid := cmp.Or(c.PlainArrayOID, c.OID)
	if v.codec(oid) == nil {
		oid = pgtype.TextOID
		if c.PlainArrayOID != 0 {
			oid = pgtype.TextArrayOID
		}
	}

	elementOID, element, dimensions := v.elementOf(oid, field)
	result = conversion{
		oid:        oid,
		notNull:    c.NotNull,
		byPointer:  v.needsPointer(elementOID, element),
		dimensions: dimensions,
		carrier:    carrierOf(oid, field),
	}
	return result, v.fits(elementOID, element)
}

// codec returns nil for a type that pgx does not know.
func (v *converter) codec(oid uint32) pgtype.Codec {
	typ, known := v.types.TypeForOID(oid)
	if !known {
		return nil
	}
	return typ.Codec
}

func isValuer(typ reflect.Type) bool { return typ.Implements(reflect.TypeFor[driver.Valuer]()) }

// hasValuer also counts a method with a pointer receiver.
func hasValuer(typ reflect.Type) bool { return isValuer(reflect.PointerTo(typ)) }

func (v *converter) needsPointer(oid uint32, typ reflect.Type) bool {
	if typ.Kind() == reflect.Interface || isValuer(typ) {
		return false
	}
	return hasValuer(typ) || v.types.PlanEncode(oid, pgtype.TextFormatCode, reflect.Zero(typ).Interface()) == nil
}

// fits reports whether some values of typ may be written with the codec oid, and read again.
func (v *converter) fits(oid uint32, typ reflect.Type) bool {
	switch {
	case typ.Kind() == reflect.Interface:
		return true
	case typ.Kind() == reflect.Pointer:
		return v.fits(oid, typ.Elem())
	case !v.hasPlans(oid, typ):
		return false
	case hasValuer(typ): // For such a type, pgx has a plan with every codec.
		return v.mayWriteZero(oid, typ) || v.mayKeepSample(oid, typ)
	case oid == pgtype.ByteaOID && typ.Kind() == reflect.String: // It would come back in hex.
		return false
	}
	return true
}

func (v *converter) hasPlans(oid uint32, typ reflect.Type) bool {
	pointer := reflect.New(typ).Interface()
	noScanPlan := reflect.TypeOf(v.types.PlanScan(oid, pgtype.TextFormatCode, nil)) // It is not exported.

	return v.types.PlanEncode(oid, pgtype.TextFormatCode, pointer) != nil &&
		reflect.TypeOf(v.types.PlanScan(oid, pgtype.TextFormatCode, pointer)) != noScanPlan
}

// mayWriteZero is false if the zero value of a Valuer gives a value of another type than oid. It judges a
// text only if there is a sample that can overrule it.
func (v *converter) mayWriteZero(oid uint32, valuer reflect.Type) bool {
	value, err := zeroValueOf(valuer)
	if err != nil || value == nil {
		return true
	}

	if text, isText := value.(string); isText {
		return text == "" || samples[oid] == "" || v.parses(oid, []byte(text))
	}
	return v.hasPlans(oid, reflect.TypeOf(value))
}

// zeroValueOf calls Value on the zero value of valuer. It first sets the field Valid of a type such as sql.NullTime.
func zeroValueOf(valuer reflect.Type) (value driver.Value, err error) {
	defer recoverMisfit(&err)

	zero := reflect.New(valuer)
	if valuer.Kind() == reflect.Struct {
		valid := zero.Elem().FieldByName("Valid")
		if valid.Kind() == reflect.Bool {
			valid.SetBool(true)
		}
	}
	return zero.Interface().(driver.Valuer).Value()
}

// samples has an ordinary value of each common type.
var samples = map[uint32]string{
	pgtype.BoolOID:        "t",
	pgtype.Int2OID:        "1",
	pgtype.Int4OID:        "1",
	pgtype.Int8OID:        "1",
	pgtype.OIDOID:         "1",
	pgtype.Float4OID:      "1",
	pgtype.Float8OID:      "1",
	pgtype.NumericOID:     "1",
	pgtype.TextOID:        "1",
	pgtype.VarcharOID:     "1",
	pgtype.UUIDOID:        "3f2b8c1e-5d4a-4e6f-9a7b-0c1d2e3f4a5b",
	pgtype.InetOID:        "192.0.2.1",
	pgtype.IntervalOID:    "01:00:00",
	pgtype.DateOID:        "2024-01-01",
	pgtype.TimestampOID:   "2024-01-01 00:00:00",
	pgtype.TimestamptzOID: "2024-01-01 00:00:00+00",
}

// mayKeepSample reports whether a Valuer can read and write an ordinary value of oid. It speaks for a type whose zero value is
// merely invalid, such as the date "0000-00-00".
func (v *converter) mayKeepSample(oid uint32, valuer reflect.Type) bool {
	sample, hasSample := samples[oid]
	if !hasSample {
		return false
	}

	c := conversion{oid: oid, byPointer: true}
	field := reflect.New(valuer).Elem()
	if v.decode(c, []byte(sample), field) != nil {
		return false
	}

	// The server parses more forms of a text than pgx does, so any will do.
	_, err := v.encode(c, field)
	return err == nil
}

func (v *converter) parses(oid uint32, text []byte) bool {
	_, err := v.codec(oid).DecodeValue(v.types, oid, pgtype.TextFormatCode, text)
	return err == nil
}
