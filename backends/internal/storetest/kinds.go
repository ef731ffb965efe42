package storetest

import (
	"context"
	"slices"
	"strconv"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

// Kind is a kind of view, and how it is projected.
type Kind[DB any] struct {
	Name  string
	Of    func(DB) Subject
	byRow bool // Rows are put before the store compares the fence.
}

// RowsAtOnce is a store with a view of rows that can do a whole projection in one call.
type RowsAtOnce interface {
	Rows
	ProjectRows(ctx context.Context, key string, record Record) (projected.Projection[string], error)
}

// Kinds returns three kinds: a view of one object per record, a view of one row per entry that
// projected.Rows projects, and the same view if ProjectRows projects it in one call.
func Kinds[DB any, R RowsAtOnce](views func(DB) Views, rows func(DB) R) []Kind[DB] {
	return []Kind[DB]{
		{"views", func(db DB) Subject { return OfViews(views(db)) }, false},
		{"rows", func(db DB) Subject { return OfRows(rows(db)) }, true},
		{"rows at once", func(db DB) Subject { return OfRowsBy(rows(db), R.ProjectRows) }, false},
	}
}

// ManyRows projects 20,000 rows, and checks that this takes one transaction, beside that of the
// commit.
func ManyRows(t *testing.T, s Subject, transactions func() uint64) {
	t.Helper()
	const n = 20_000
	var log Log
	for i := range n {
		log.Entries = append(log.Entries, Entry{ID: strconv.Itoa(i), N: i})
	}
	record, err := s.Commit(t.Context(), "many", Record{}, Record{Body: log, Behind: true})
	assert.Must(t, err)
	mustProject(t, s, "many", record)
	assert.Equal(t, transactions(), 2)
	if shown, err := s.Shown(t.Context(), "many"); err != nil || !slices.Equal(shown, log.Entries) {
		t.Errorf("rows: got %d, %v, want %d, in their order", len(shown), err, n)
	}
}
