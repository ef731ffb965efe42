package sheets_test

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

func TestTheLogSaysWhereCheckEditHasPanicked(t *testing.T) {
	log := captureLog(t)
	one(t, func(w world) {
		table := sheets.Table{
			Name: "Users", Key: "id", Columns: []string{"id", "name"}, Edits: sheets.ImportEdits,
			CheckEdit: func(sheets.Row) error { panic("bug") },
		}
		config := sheets.Config{Sync: sheets.SyncSweeper, Tables: []sheets.Table{table}}
		id := w.server.Create("Shop")
		q := sheets.Open(assert.Value(w.server.Service(w.Context())), id, config)
		assert.Must(w, q.Initialize(w.Context()))

		insert := sheets.Insert("a/1", "Users", "id", sheets.Row{"id": "u1", "name": "Ann", "_version": 1})
		assert.Must(w, assert.Err(q.Submit(w.Context(), sheets.Transaction{ID: "a", Tasks: []sheets.Task{insert}})))

		run := func() {
			ctx, cancel := context.WithTimeout(w.Context(), 3*time.Minute)
			defer cancel()
			_ = q.Run(ctx, nil)
		}
		run()
		assert.Must(w, w.server.Edit(id, func(e *sheetstest.Editor) { e.Tab("Users").Set(1, 1, "Anna") }))
		run()
	})

	assert.Matches(t, log.String(), `import of edits failed.* panic_at=.*panics_test.go:\d+`)
}

func TestTheWarningAboutProtectionSaysWhereTheClientHasPanicked(t *testing.T) {
	log := captureLog(t)
	one(t, func(w world) {
		w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
			if bytes.Contains(c.Body, []byte("addProtectedRange")) {
				return sheetstest.Fault{Before: func() { panic("bug") }}
			}
			return sheetstest.Fault{}
		})
		w.start()
	})

	assert.Matches(t, log.String(), `not protected as configured.* panic_at=.*panics_test.go:\d+`)
}
