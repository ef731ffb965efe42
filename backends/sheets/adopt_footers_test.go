package sheets_test

import (
	"testing"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// Neither adoption nor a sync takes the footer of a named table for a record.
func TestAdoptedRowsAreReadable_FootersOfNamedTablesAreRefused(t *testing.T) {
	t.Parallel()
	const problem = "the row adds up other rows"
	footers := map[string]sheetstest.Formula{
		"Satışlar": "=SUM(Satışlar[value])",
		"बिक्री":   "=SUM(बिक्री[value])",
		"Table1":   "=SUBTOTAL(109,[value])",
	}
	for table, footer := range footers {
		subtest(t, table, one, func(w world) {
			w.userSheet([]any{"id", "value", "net", "tax"})
			w.editUsers(func(tab tabEditor) { tab.AddTable(table, "A1:D3") })
			w.typeRecords(0, []any{"a", computed("=SUM([@net],[@tax])", 8.0), 7, 1}, []any{"Toplam", computed(footer, 8.0)})
			q := w.process(withValue("float64"))
			w.wantError(q.Initialize(w.Context()), sheets.CodeSchemaDrift, "3: "+problem)

			w.typeRow(2, 0, "")
			assert.Must(w, q.Initialize(w.Context()))
			w.typeRow(2, 0, "Toplam")
			w.shown(q)

			w.wantRows(usersTitle, "a|8|1")
			w.wantInSheet("Not saved: " + problem)
		})
	}
}
