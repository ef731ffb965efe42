package columns

import (
	"encoding/json"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/internal/base/jsonvalue"
)

// converter has pgx's codecs and two buffers. It is not safe for concurrent use, so take one from converters.
type converter struct {
	types *pgtype.Map

	// Their size is fixed, so that a large row leaves no large buffer in the pool.
	text, literal [2048]byte
}

var converters = sync.Pool{New: func() any { return &converter{types: newTypes()} }}

// newTypes returns pgx's default codecs, but for those whose results depend on the process or the session, or lose data.
func newTypes() *pgtype.Map {
	types := pgtype.NewMap()
	replace := func(oid uint32, with pgtype.Codec) *pgtype.Type {
		original, _ := types.TypeForOID(oid)
		replacement := &pgtype.Type{Name: original.Name, OID: oid, Codec: with}
		types.RegisterType(replacement)
		return replacement
	}

	inUTC := replace(pgtype.TimestamptzOID, &pgtype.TimestamptzCodec{ScanLocation: time.UTC})
	replace(pgtype.TimestamptzArrayOID, &pgtype.ArrayCodec{ElementType: inUTC})

	replace(pgtype.IntervalOID, signedIntervalCodec{})
	replace(pgtype.JSONOID, &pgtype.JSONCodec{Marshal: marshalByPointer, Unmarshal: json.Unmarshal})
	replace(pgtype.JSONBOID, &pgtype.JSONBCodec{Marshal: marshalByPointer, Unmarshal: json.Unmarshal})
	return types
}

// parts writes the fields of a row. Unlike json.Marshal, it keeps the instant of a time whose offset has seconds.
var parts = codec.JSON[jsonvalue.Part]()

// marshalByPointer also uses methods with pointer receivers. json.Marshal(value) would write a big.Int as {}.
func marshalByPointer(value any) ([]byte, error) {
	pointer := reflect.New(reflect.TypeOf(value))
	pointer.Elem().Set(reflect.ValueOf(value))
	return parts.Encode(jsonvalue.Part{Pointer: pointer.Interface()})
}

// signedIntervalCodec writes "-1 day +02:00:00". Without the plus, the IntervalStyle sql_standard would negate the hours too.
type signedIntervalCodec struct{ pgtype.IntervalCodec }

// PlanEncode implements [pgtype.Codec].
func (c signedIntervalCodec) PlanEncode(types *pgtype.Map, oid uint32, format int16, value any) pgtype.EncodePlan {
	plan := c.IntervalCodec.PlanEncode(types, oid, format, value)
	if plan == nil || format != pgtype.TextFormatCode {
		return plan
	}
	return signedIntervalPlan{plan}
}

type signedIntervalPlan struct{ unsigned pgtype.EncodePlan }

// Encode implements [pgtype.EncodePlan].
func (p signedIntervalPlan) Encode(value any, before []byte) ([]byte, error) {
	text, err := p.unsigned.Encode(value, before)
	for i := len(text) - 1; i > len(before); i-- {
		if text[i-1] == ' ' && '0' <= text[i] && text[i] <= '9' {
			text = slices.Insert(text, i, '+')
		}
	}
	return text, err
}
