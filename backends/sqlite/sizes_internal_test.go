package sqlite

import (
	"flag"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/suites/outboxtest"
)

var rowLimit = flag.Int("row-limit", 100_000, "the limit of TestAtTheLimit in `bytes`; that of SQLite is 1000000000")

// The limit is lowered, because values of a gigabyte take minutes.
func TestAtTheLimit(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	limit(t, db, *rowLimit)
	db.maxRow = *rowLimit

	const names = 3 // The kind, the key and an ID have one byte each.
	largest := db.maxRow - rowOverhead - names
	storetest.LogAtTheLimit(t, db.Kind("l"), largest)
	storetest.RecordAtTheLimit(t, db.Kind("r"), largest-storetest.RefusalBytes) // A refusal is in the row of its record.
}

// Records and rows have the same limit, so an ID that no row can have does not fit into its commit either.
func TestOutboxAtTheLimit(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	db.maxRow = 10_000
	limit(t, db, db.maxRow)

	outboxtest.LimitsIDs(t, db.Kind("ids"), "\x00"+strings.Repeat("x", 4000), strings.Repeat("x", db.maxRow))
	outboxtest.AllOrNothing(t, db.Kind("rows"), durable.StoredRow{ID: "large", Body: make([]byte, db.maxRow)})
}
