package postgres_test

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/suites/servicetest"
	"github.com/goferry/goferry/internal/testenv/proxy"
)

// It is not parallel, because it keeps the server busy.
func TestLargestValues(t *testing.T) {
	if testing.Short() {
		t.Skip("writes a gigabyte")
	}

	const largest = 128<<20 - 16 // The kind, the key and an ID count too.
	db := newDB(t, nil)
	storetest.RecordAtTheLimit(t, db.Kind("records"), largest)
	storetest.LogAtTheLimit(t, db.Kind("logs"), largest)
}

func TestVisitSizes(t *testing.T) {
	t.Parallel()
	storetest.VisitSizes(t, newDB(t, nil).Kind("test"))
}

func TestRetentionReadsOnlyTheTimesOfEntries(t *testing.T) {
	t.Parallel()
	for _, backlog := range []servicetest.LargeKeys{
		{Keys: 4, Entries: 5, Size: 1_000_000},
		{Keys: 1, Entries: 40, Size: 250_000},
	} {
		var meter proxy.Meter
		db := newDB(t, func(c *pgxpool.Config) { c.ConnConfig.DialFunc = meter.DialContext })
		if got := backlog.Remove(t, db, meter.Received); got > 0.02 {
			t.Errorf("%+v: read %.3f of the stored bytes, want at most 0.02", backlog, got)
		}
	}
}
