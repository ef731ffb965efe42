package columns

import (
	"reflect"

	"github.com/jackc/pgx/v5/pgtype"
)

// pgx converts some fields properly only in the binary format. In the text format, it takes any []byte for the text itself,
// and cannot read the float 1e+06 into an integer. Such fields take a detour through the binary format and a carrier, which
// is a type that works in both.

// carrierOf returns nil for a field that needs no carrier.
func carrierOf(oid uint32, field reflect.Type) reflect.Type {
	if carriersOfBytes[oid] == nil && carriersOfIntegers[oid] == nil {
		return nil
	}

	for field.Kind() == reflect.Pointer || field.Kind() == reflect.Slice && !isBytes(field) && !hasValuer(field) {
		field = field.Elem()
	}
	if hasValuer(field) {
		return nil
	}

	zero := reflect.Zero(field)
	switch {
	case isBytes(field):
		return carriersOfBytes[oid]
	case zero.CanInt() || zero.CanUint():
		return carriersOfIntegers[oid]
	}
	return nil
}

var (
	carriersOfBytes = map[uint32]reflect.Type{
		pgtype.UUIDOID:         reflect.TypeFor[pgtype.UUID](),
		pgtype.UUIDArrayOID:    reflect.TypeFor[pgtype.Array[pgtype.UUID]](),
		pgtype.Int2ArrayOID:    reflect.TypeFor[pgtype.Array[int64]](),
		pgtype.Int4ArrayOID:    reflect.TypeFor[pgtype.Array[int64]](),
		pgtype.Int8ArrayOID:    reflect.TypeFor[pgtype.Array[int64]](),
		pgtype.NumericArrayOID: reflect.TypeFor[pgtype.Array[int64]](),
	}
	carriersOfIntegers = map[uint32]reflect.Type{
		pgtype.Float4OID:      reflect.TypeFor[pgtype.Float8](),
		pgtype.Float8OID:      reflect.TypeFor[pgtype.Float8](),
		pgtype.Float4ArrayOID: reflect.TypeFor[pgtype.Array[pgtype.Float8]](),
		pgtype.Float8ArrayOID: reflect.TypeFor[pgtype.Array[pgtype.Float8]](),
	}
)

func isBytes(typ reflect.Type) bool {
	return typ.Kind() == reflect.Slice && typ.Elem() == reflect.TypeFor[byte]()
}

func (v *converter) inCarrier(c conversion, value any) (carrier any, err error) {
	id := reflect.ValueOf(value)
	if c.oid == pgtype.UUIDOID && id.Kind() == reflect.Slice && !id.IsNil() && id.Len() != 16 { // pgx would pad or cut it.
		return nil, errMisfit
	}

	carrier = reflect.New(c.carrier).Interface()
	return carrier, v.assignInBinary(c.oid, value, carrier)
}

func (v *converter) decodeByCarrier(c conversion, text []byte, field reflect.Value) error {
	carrier := reflect.New(c.carrier).Interface()
	if err := v.types.Scan(c.oid, pgtype.TextFormatCode, text, carrier); err != nil {
		return err
	}
	return v.assignInBinary(c.oid, carrier, field.Addr().Interface())
}

func (v *converter) assignInBinary(oid uint32, value, target any) error {
	binary, err := v.types.Encode(oid, pgtype.BinaryFormatCode, value, []byte{})
	if err != nil {
		return err
	}
	return v.types.Scan(oid, pgtype.BinaryFormatCode, binary, target)
}
