package columns

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/goferry/goferry/internal/assert"
)

func TestAJSONColumnKeepsTheInstantOfAnOldTime(t *testing.T) {
	t.Parallel()
	type details struct {
		Number     int64
		Paid, Sent time.Time
	}
	oldBerlin, berlin := time.FixedZone("LMT", 53*60+28), time.FixedZone("CET", 3600)
	value := details{Number: 1<<53 + 1, Paid: time.Time{}.In(oldBerlin), Sent: time.Date(2026, 3, 4, 9, 0, 0, 0, berlin)}

	for _, oid := range []uint32{pgtype.JSONOID, pgtype.JSONBOID} {
		text := assert.Value(newTypes().Encode(oid, pgtype.TextFormatCode, value, nil))
		assert.Equal(t, string(text), `{"Number":9007199254740993,"Paid":"0001-01-01T00:00:00Z","Sent":"2026-03-04T09:00:00+01:00"}`)
	}
}
