package columns

import (
	"reflect"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goferry/goferry/internal/assert"
)

// This compares the location itself, because the local one of a test machine is often UTC in all but name.
func TestTimesAreReadInUTC(t *testing.T) {
	t.Parallel()
	var row struct {
		At    time.Time
		Times []time.Time
		Span  pgtype.Range[time.Time]
	}
	layout := Layout{read: []*column{
		{Name: "at", OID: pgtype.TimestamptzOID},
		{Name: "times", OID: pgtype.TimestamptzArrayOID},
		{Name: "span", OID: pgtype.TstzrangeOID},
	}}
	assert.Must(t, matchFields(reflect.TypeOf(row), layout.read))

	const zero = "0001-01-01 05:53:28+05:53:28"
	assert.Must(t, layout.Decode([]byte(`("`+zero+`","{""`+zero+`""}","[""`+zero+`"",)")`), reflect.ValueOf(&row).Elem()))
	assert.EqualSlices(t, []time.Time{row.At, row.Times[0], row.Span.Lower}, make([]time.Time, 3))
}

func BenchmarkEncode(b *testing.B) {
	row := struct {
		Number, Amount int64
		At             time.Time
		Reason, Note   string
	}{1000, -250, time.Date(2026, 3, 4, 5, 6, 7, 0, time.UTC), "sale", "an ordinary note"}

	layout := Layout{written: []*column{
		{Name: "number", OID: pgtype.Int8OID},
		{Name: "amount", OID: pgtype.Int4OID},
		{Name: "at", OID: pgtype.TimestamptzOID},
		{Name: "reason", OID: pgtype.TextOID},
		{Name: "note", OID: pgtype.TextOID},
	}}
	if err := matchFields(reflect.TypeOf(row), layout.written); err != nil {
		b.Fatal(err)
	}

	b.ReportAllocs()
	for b.Loop() {
		if _, err := layout.Encode(reflect.ValueOf(&row).Elem()); err != nil {
			b.Fatal(err)
		}
	}
}
