package sqlite

import (
	"flag"
	"testing"

	"github.com/goferry/goferry/backends/internal/storetest"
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
