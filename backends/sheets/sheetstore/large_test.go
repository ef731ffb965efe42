package sheetstore_test

import (
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// Blank rows make the tables large.
func TestRowsOfALargeTableAreListedAndRemoved(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		for _, tab := range b.Tabs(b.id) {
			if strings.HasPrefix(tab.Title, "_typed_sheets_data_") {
				assert.Must(t, b.Edit(b.id, func(e *sheetstest.Editor) { e.Tab(tab.Title).InsertRows(1, 12_000) }))
			}
		}
		e := b.engine(t)
		l := newLedger(e)
		l.mustProject(t, "ann", "1", "500", "kept")
		l.mustProject(t, "bob", "1")
		wantRows := func(n int) {
			rows, err := e.Rows(t.Context(), "ann")
			assert.Must(t, err)
			assert.Equal(t, len(rows), n)
		}

		record, err := e.Read(t.Context(), "ann")
		assert.Must(t, err)
		assert.Must(t, e.RemoveRows(t.Context(), "ann", record.Fence, numbered(600)))
		wantRows(1)
		assert.Must(t, e.Delete(t.Context(), "ann", record.Fence))
		wantRows(0)

		assert.Equal(t, l.audit(t, "bob"), 1)
		keys, _, err := e.List(t.Context(), durable.AllKeys, "")
		assert.Must(t, err)
		assert.Equal(t, strings.Join(keys, ","), "bob")
	})
}
