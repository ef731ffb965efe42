package sheets_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// replaceMeta overwrites a row of the meta sheet. It returns the row's number and its earlier text.
func (w world) replaceMeta(key string, text any) (row int, before any) {
	w.Helper()
	rows := w.server.Rows(w.id, metaTitle)
	i := slices.IndexFunc(rows, func(row []any) bool { return row[0] == key })
	if i < 0 {
		w.Fatalf("the meta sheet has no row %q", key)
	}

	w.edit(func(e *sheetstest.Editor) { e.Tab(metaTitle).Set(i, 1, text) })
	return i + 1, rows[i][1]
}

func TestInitializeNamesAnEmptyRowOfTheMetaSheet(t *testing.T) {
	t.Parallel()
	tests := []struct{ key, text string }{
		{"projectionMigration:Users", "null"},
		{"projectionMigration:Users", "{}"},
		{"projectionMigration:Users", `{"logicalSheetName":"Orders","status":"importing"}`},
		{"sheetMapping:Users", "null"},
		{"projectionState:Users", "null"},
		{"edits:Users", " null\n"},
		{"syncLog:Users", "null"},
		{"types:Users", "null"},
		{"format", "null"},
	}

	for _, tt := range tests {
		subtest(t, tt.key+"="+tt.text, one, func(w world) {
			config := withValue("float64")
			assert.Must(w, w.process(config).Initialize(w.Context()))
			row, before := w.replaceMeta(tt.key, tt.text)

			w.server.ResetStats()
			assert.Equal(w, w.wantCode(w.process(config).Initialize(w.Context()), sheets.CodeInvalidMeta).Row, row)
			assert.Equal(w, w.server.Stats()[sheetstest.OpBatchUpdate].Calls, 0)

			w.replaceMeta(tt.key, before)
			assert.Must(w, w.process(config).Initialize(w.Context()))
		})
	}
}

func TestExamineNamesAnEmptyRowOfTheMetaSheet(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.start()
		row, _ := w.replaceMeta("projectionMigration:Users", "null")
		w.wantFinding(fmt.Sprintf("%s: row %d: the row does not hold the JSON that belongs there: copy the row back", metaTitle, row))
	})
}
