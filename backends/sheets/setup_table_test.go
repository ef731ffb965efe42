package sheets_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// TestWhoMayEditInternalSheets has what the configuration says of the five internal sheets.
func TestWhoMayEditInternalSheets(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name   string
		config func(*sheets.Config)
		want   string
	}{
		{"nobody else", func(*sheets.Config) {}, "5 protected for [], 5 hidden"},
		{"somebody", func(c *sheets.Config) { c.Editors = []string{"a@x", "b@x"} }, "5 protected for [a@x b@x], 5 hidden"},
		{"everybody, with a warning", func(c *sheets.Config) { c.WarnOnly = true }, "5 with a warning, 5 hidden"},
		{"sheets that are shown", func(c *sheets.Config) { c.ShowInternal = true }, "5 protected for [], 1 hidden"}, // The fence is of use to nobody.
	}
	for _, tt := range tests {
		one(t, func(w world) {
			assert.Must(w, w.process(tt.config).Initialize(w.Context()))
			service, err := w.server.Service(w.Context())
			assert.Must(w, err)
			book, err := service.Spreadsheets.Get(w.id).Do()
			assert.Must(w, err)
			protected, hidden, how := 0, 0, ""
			for _, tab := range book.Sheets {
				if tab.Properties.Hidden {
					hidden++
				}
				for _, p := range tab.ProtectedRanges {
					protected++
					editors := []string{}
					if p.Editors != nil {
						editors = p.Editors.Users
					}
					how = fmt.Sprint("protected for ", editors)
					if p.WarningOnly {
						how = "with a warning"
					}
				}
			}
			if got := fmt.Sprintf("%d %s, %d hidden", protected, how, hidden); got != tt.want {
				t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
			}
		})
	}
}

// Columns stay where they are when a release names them in another order, and new ones come last.
func TestColumnsKeepTheirOrder(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.shown(w.start(), people("a")...)
		q := w.process(func(c *sheets.Config) {
			c.Tables = []sheets.Table{{Name: "Users", Key: "id", Columns: []string{"email", "name", "id", "phone"}}}
		})
		assert.Must(w, q.Initialize(w.Context()))
		want := []any{"id", "name", "_version", "email", "phone"}
		for _, title := range []string{"Users", usersTitle} {
			if got := w.server.Rows(w.id, title)[0]; !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", title, got, want)
			}
		}
		w.edit(func(e *sheetstest.Editor) { e.Tab("Users").Delete() })
		assert.Must(w, w.process().SyncProjection(w.Context(), "Users"))
		if got := w.server.Rows(w.id, "Users"); !slices.Equal(got[0], want) || line(got[1]) != "a|A|1" {
			t.Errorf("made anew: got %q, want %q and a row", got, want)
		}
		rekeyed := w.process(func(c *sheets.Config) {
			c.Tables = []sheets.Table{{Name: "Users", Key: "name", Columns: []string{"id", "name"}}}
		})
		err := rekeyed.Initialize(w.Context())
		if want := `sheets: configuration, sheet "Users": its key column is "id" and cannot be changed to "name"`; err == nil || err.Error() != want {
			t.Errorf("another key: got %v, want %s", err, want)
		}
	})
}

// After a thousand commits the fence moves to a new sheet. Nobody notices, and late writers are refused.
func TestTheFenceMovesOn(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.start()
		assert.Must(w, w.process().RepairFence(w.Context())) // So that the number of the last commit is above a thousand.
		row := w.server.Rows(w.id, fenceTitle)[1]
		const epoch, blockStart, blockFirst = 2, 3, 4
		w.edit(func(e *sheetstest.Editor) { // As if this fence had begun a thousand commits ago.
			e.Tab(fenceTitle).Set(1, blockStart, row[blockStart].(float64)-1000)
			e.Tab(fenceTitle).Set(1, blockFirst, row[blockFirst].(float64)-1000)
		})
		q := w.process()
		receipts := w.enqueue(q, people("a", "b")...)
		if got := w.server.Rows(w.id, fenceTitle)[1][epoch]; got != row[epoch].(float64)+1 || receipts[1].Sequence != 2 {
			t.Errorf("got epoch %v and %+v, want the one after %v", got, receipts, row[epoch])
		}
		w.processAll(q)
		w.enqueue(w.process(), people("c")...)
		w.processAll(q)
		w.wantRows(usersTitle, "a|A|1", "b|B|1", "c|C|1")
	})
}

// People may rename or delete a visible sheet at the moment of a sync, and a read may be so old that it does not show
// the sheet yet.
func TestSyncsOfSheetsThatComeAndGo(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		edit func(*sheetstest.Editor)
		want string // the title afterwards
	}{
		{"deleted", func(e *sheetstest.Editor) { e.Tab("Users").Delete() }, "Users"},
		{"renamed", func(e *sheetstest.Editor) { e.Tab("Users").Rename("People") }, "People"},
		{"rows deleted", func(e *sheetstest.Editor) { e.Tab("Users").DeleteRows(1, 1) }, "Users"},
	}
	for _, tt := range tests {
		one(t, func(w world) {
			q := w.start()
			w.unfreeze("Users")
			w.enqueue(q, people("a", "b")...)
			w.processAll(q)
			w.server.Inject(sheetstest.OpBatchUpdate, 1, sheetstest.Fault{Before: func() { assert.Must(w, w.server.Edit(w.id, tt.edit)) }})
			assert.Must(w, q.SyncProjection(w.Context(), "Users"))
			w.wantRows(tt.want, "a|A|1", "b|B|1")
		})
	}
	one(t, func(w world) {
		assert.Must(w, w.process(func(c *sheets.Config) { c.Tables = []sheets.Table{orders} }).Initialize(w.Context()))
		q := w.start()
		w.enqueue(q, people("a")...)
		w.processAll(q)
		time.Sleep(5 * time.Second)
		reads := 0
		w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
			if reads++; !c.Write && (reads == 2 || reads == 3) { // Those that look for the sheets.
				return sheetstest.Fault{Stale: 9}
			}
			return sheetstest.Fault{}
		})
		assert.Must(w, q.SyncProjection(w.Context(), "Users"))
		w.wantRows("Users", "a|A|1")
		if reads < 5 {
			t.Errorf("got %d requests, want the sheets to be looked for again", reads)
		}
	})
}

// A sheet whose first row is blank becomes the visible one. What people wrote there moves to the right.
func TestASheetWithoutAHeaderIsTakenOver(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.edit(func(e *sheetstest.Editor) { e.AddTab("Users").Set(2, 1, "a note") })
		w.shown(w.start(), people("a")...)
		w.wantRows("Users", "a|A|1", "", "||||a note")
	})
}
