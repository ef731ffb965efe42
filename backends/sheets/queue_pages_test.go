package sheets_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// Between the two pages another process commits, which does no harm, and then moves all rows, which does.
func TestCleanupReadsALongQueueInPages(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	one(t, func(w world) {
		const rows = 10_010
		q, other := w.start(), w.process()
		w.shown(q, people("a")...)
		time.Sleep(5 * 24 * time.Hour)
		w.edit(func(e *sheetstest.Editor) {
			tab, now := e.Tab(queueTitle), time.Now().UTC().Format(time.RFC3339)
			for i := range rows {
				id := fmt.Sprint(i)
				tab.SetRow(2+i, 0, id, id, 0, 2+i, "done", nil, nil, nil, nil, nil, `{"redacted":true}`, nil, nil, nil, now, nil, "x")
			}
			tab.Set(2+100, colStatus, "failed") // It must stay, although it moves after its page was read.
		})
		w.shown(q, people("b")...)
		time.Sleep(3 * 24 * time.Hour)
		w.server.Inject(sheetstest.OpGet, 3, sheetstest.Fault{Before: func() { // After the state and the first page.
			w.shown(other, people("c")...)
			if got, err := other.Cleanup(w.Context(), sheets.CleanupOptions{}); err != nil || got.Removed != 1 {
				t.Errorf("the other process: got %+v, %v, want one row removed", got, err)
			}
		}})
		if got, err := q.Cleanup(w.Context(), sheets.CleanupOptions{MinRetention: 24 * time.Hour}); err != nil || got.Removed != rows {
			t.Errorf("got %+v, %v, want %d rows removed", got, err, rows)
		}
		w.wantColumn(colTransaction, "100", "t-c")
	})
}

func TestASlowReadSucceeds(t *testing.T) {
	t.Parallel()
	for _, first := range []sheetstest.Fault{{Delay: 100 * time.Second}, {Kind: sheetstest.HangUnapplied}} {
		one(t, func(w world) {
			q := w.start()
			w.shown(q, people("a")...)
			w.server.Inject(sheetstest.OpGet, 1, first)
			w.server.SetFaults(func(sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Delay: first.Delay} })
			if rows, err := q.ReadCanonical(w.Context(), "Users"); err != nil || len(rows) != 1 {
				t.Errorf("%+v: got %v, %v, want the row", first, rows, err)
			}
		})
	}
}

func TestCleanupKeepsFailuresUntilTheyAreHandled(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.shown(q, insert("done", "a", "A"), update("failed", "a", "x", 9))
		for _, want := range []sheets.Cleaned{{Removed: 1, Redacted: 1}, {}, {Removed: 1}} {
			time.Sleep(8 * 24 * time.Hour)
			if got, err := w.process().Cleanup(w.Context(), sheets.CleanupOptions{}); err != nil || got != want {
				t.Fatalf("got %+v, %v, want %+v", got, err, want)
			}
			if want != (sheets.Cleaned{}) {
				continue
			}
			if s, err := q.ReadTaskQueueStatus(w.Context()); err != nil || s.State != sheets.StateFailed || s.Holes > 0 {
				t.Errorf("got %+v, %v, want the failure", s, err)
			}
			assert.Must(w, q.Discard(w.Context(), "failed"))
		}
	})
}

func TestExamineNoticesARestoredFile(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.shown(q, people("a")...)
		w.shown(q, people("b")...)
		w.server.SetFaults(func(sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Stale: 4} }) // The file as it was.
		w.wantFindings(q, "the spreadsheet was restored to an earlier version, and the transactions since then are lost: "+
			"restore the latest version; or stop all writers, then call RepairFence (sheetsq repair), and rebuild the views that it holds")
	})
}
