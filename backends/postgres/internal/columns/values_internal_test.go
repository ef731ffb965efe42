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
