package sheets_test

import (
	"testing"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// The refusal names two policies. Each is tried, together with a process that names none.
func TestAdoptionRequiresAPolicy(t *testing.T) {
	t.Parallel()
	tests := map[sheets.EditPolicy][]string{
		sheets.ImportEdits:    {"u1|Anna|2", "u3|Cy|1", "u2|Bob|1"},
		sheets.OverwriteEdits: {"u1|Ann|1", "u3|Cy|1"},
	}

	for policy, want := range tests {
		subtest(t, string(policy), each, func(w world) {
			w.visibleUsers("u1|Ann|")
			w.wantError(w.process().Initialize(w.Context()), sheets.CodeConfiguration, "set Table.Edits")
			if known, err := w.process().Tables(w.Context()); err != nil || len(known) > 0 {
				w.Fatalf("got %v, %v, want no table yet", known, err)
			}

			chosen := w.process(withPolicy(policy))
			assert.Must(w, chosen.Initialize(w.Context()))
			quiet()
			other := w.start()

			w.typeRow(1, 1, "Anna")
			w.typeRow(2, 0, "u2", "Bob")
			w.shown(other, insert("t1", "u3", "Cy"))
			quiet()
			w.shown(chosen)
			w.wantRows(usersTitle, want...)
		})
	}
}

func TestASheetWithOnlyAHeaderNeedsNoPolicy(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.visibleUsers()
		w.shown(w.start(), insert("t1", "u1", "Ann"))
		quiet()

		w.shown(w.start(), insert("t2", "u2", "Bob"))
		w.wantRows("Users", "u1|Ann|1", "u2|Bob|1")
	})
}

func TestAnAdoptionThatBeganWithoutAPolicyStopsAtTheFirstRow(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.visibleUsers()
		w.diesBy(sheetstest.HangUnapplied, 3, func(ctx ctx) { _ = w.process().Initialize(ctx) })
		w.wantRows(usersTitle)
		w.typeRow(1, 0, "u1", "Ann")

		w.wantError(w.process().Initialize(w.Context()), sheets.CodeConfiguration, "set Table.Edits")
		assert.Must(w, w.process(withPolicy(sheets.ImportEdits)).Initialize(w.Context()))
		w.wantRows(usersTitle, "u1|Ann|1")
	})
}
