package sheets_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// editable returns a queue that imports edits, with the synced rows a, b and c.
func (w world) editable(policy sheets.EditPolicy) *sheets.Queue {
	q := w.process(func(c *sheets.Config) {
		c.Sync, c.Tables[0].Edits = sheets.SyncSweeper, policy
		c.Tables[0].CheckEdit = func(row sheets.Row) error {
			if row["name"] == "bad" {
				return errors.New("no such name")
			}
			return nil
		}
	})
	assert.Must(w, q.Initialize(w.Context()))
	w.shown(q, people("a", "b", "c")...)
	return q
}

func (w world) deleteRow(row int) {
	w.edit(func(e *sheetstest.Editor) { e.Tab("Users").DeleteRows(row, 1) })
}

// wantNotes compares the notes in the visible sheet, in order.
func (w world) wantNotes(title, want string) {
	w.Helper()
	rows := w.server.Rows(w.id, title)
	column := slices.Index(rows[0], any("_sync_note"))
	var notes []string
	for _, row := range rows[1:] {
		if len(row) > column && row[column] != nil {
			notes = append(notes, fmt.Sprint(row[column]))
		}
	}
	if got := strings.Join(notes, " / "); got != want {
		w.Errorf("notes: got %q, want %q", got, want)
	}
}

func TestImportOfEdits(t *testing.T) {
	t.Parallel()
	const (
		same     = "a|A|1 b|B|1 c|C|1"
		restored = "Restored: the row or the sheet has changed meanwhile. Delete it again if you meant to."
	)
	type queue = *sheets.Queue
	tests := []struct {
		name         string
		do           func(world, queue)
		table, notes string
	}{
		{"changed, cleared, new and deleted", func(w world, _ queue) {
			w.typeRow(1, 1, "Ann")
			w.typeRow(2, 1, "")
			w.typeRow(4, 0, "d", "D")
			w.deleteRow(3)
		}, "a|Ann|2 b||2 d|D|1", ""},
		{"renamed key", func(w world, _ queue) { w.typeRow(1, 0, "z") }, "b|B|1 c|C|1 z|A|1", ""},
		{"cleared key", func(w world, _ queue) { w.typeRow(1, 0, "") }, same, restored},
		{"invalid", func(w world, _ queue) { w.typeRow(1, 1, "bad") }, same, "Not saved: no such name. You entered: name = bad"},
		{"formula error", func(w world, _ queue) { w.typeRow(1, 1, sheetstest.Formula("=x")) }, same, "Not saved: a formula has an error."},
		{"corrected new row", func(w world, q queue) {
			w.typeRow(4, 0, "d", "bad")
			w.shown(q)
			w.wantNotes("Users", "Not saved: no such name.")
			w.typeRow(4, 1, "D")
		}, same + " d|D|1", ""},
		{"repeated key", func(w world, _ queue) {
			w.edit(func(e *sheetstest.Editor) { e.Tab("Users").InsertRows(1, 1) })
			w.typeRow(1, 0, "b", "other")
		}, same, "Not saved: another row has the same key."},
		{"conflicts", func(w world, q queue) {
			w.enqueue(q, update("1", "a", "app", 1), remove("2", "b", "B", 1), update("3", "c", "app", 1))
			w.typeRow(1, 1, "Ann")
			w.typeRow(2, 1, "Bob")
			w.deleteRow(3)
		}, "a|app|2 c|app|2", "Not saved: the table has another version of this row. You entered: name = Ann / " +
			"Not saved: the row was deleted from the table. You entered: id = b; name = Bob / " + restored},
		{"lagging view", func(w world, q queue) {
			w.enqueue(q, update("1", "a", "app", 1), remove("2", "b", "B", 1), insert("3", "d", "D"))
		}, "a|app|2 c|C|1 d|D|1", ""},
		{"restored view", func(w world, q queue) {
			old := w.server.Rows(w.id, "Users")
			w.shown(q, update("1", "a", "app", 1), remove("2", "b", "B", 1), insert("3", "d", "D"))
			for i, row := range old {
				w.typeRow(i, 0, row...)
			}
		}, "a|app|2 c|C|1 d|D|1", "Not saved: the row was deleted from the table; to add it again, clear its _sync_stamp. / " + restored},
		{"renamed column", func(w world, _ queue) { w.typeRow(0, 1, "other") }, same, ""},
		{"deleted sheet", func(w world, _ queue) { w.edit(func(e *sheetstest.Editor) { e.Tab("Users").Delete() }) }, same, ""},
		{"process without the option", func(w world, _ queue) {
			w.typeRow(1, 1, "Ann")
			w.typeRow(4, 0, "d", "D")
			w.deleteRow(3)
			w.shown(w.start(), update("1", "b", "app", 1))
			w.wantRows(usersTitle, "a|A|1", "b|app|2", "c|C|1")
		}, "a|Ann|2 b|app|2 d|D|1", ""},
		{"typing during a lost import", func(w world, _ queue) {
			w.typeRow(1, 1, "An")
			w.server.Inject(sheetstest.OpBatchUpdate, 1, sheetstest.Fault{Kind: sheetstest.CutAnswer, Before: func() { w.typeRow(1, 1, "Ann") }})
		}, "a|Ann|3 b|B|1 c|C|1", ""},
		{"claimed transaction comes first", func(w world, q queue) {
			w.enqueue(q, update("1", "a", "app", 1))
			w.enqueue(q, update("2", "b", "B", 1)) // The checksum covers only the rows of the last commit.
			w.markProcessing(4)
			w.typeRow(1, 1, "Ann")
			w.wantError(q.SyncProjection(w.Context(), "Users"), sheets.CodeConflict, "edits stay in the sheet, unsaved")
			quiet()
		}, "a|app|2 b|B|2 c|C|1", "Not saved: the table has another version of this row. You entered: name = Ann"},
		{"distant row swapped with a deleted one", func(w world, q queue) {
			w.shown(q, people("d")...)
			w.enqueue(q, remove("1", "a", "A", 1))
			w.processAll(q)
			rows := w.server.Rows(w.id, "Users")
			w.server.Inject(sheetstest.OpBatchUpdate, 1, sheetstest.Fault{Before: func() {
				w.typeRow(1, 0, rows[4]...)
				w.typeRow(4, 0, rows[1]...)
			}})
		}, "b|B|1 c|C|1 d|D|1", "Not saved: rows or columns may have moved during a sync, which may have overwritten cells or removed a row; " +
			"see the version history. The row had: id = a. / " + restored},
		{"crash after deleting the wrong row", func(w world, q queue) {
			w.enqueue(q, remove("1", "b", "B", 1))
			w.processAll(q)
			w.server.Inject(sheetstest.OpBatchUpdate, 1, sheetstest.Fault{Before: func() { w.deleteRow(2) }})
			w.server.Inject(sheetstest.OpBatchUpdate, 2, sheetstest.Fault{Kind: sheetstest.Forbidden})
			w.wantCode(q.SyncProjection(w.Context(), "Users"), sheets.CodeConfiguration)
		}, "a|A|1 c|C|1", restored},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			each(t, func(w world) {
				q := w.editable(sheets.ImportEditsAndDeletes)
				tt.do(w, q)
				for range 2 {
					w.server.ResetStats()
					assert.Must(w, q.SyncProjection(w.Context(), "Users"))
					w.wantRows(usersTitle, strings.Fields(tt.table)...)
					w.wantNotes("Users", tt.notes)
				}
				if n := w.server.Stats()[sheetstest.OpBatchUpdate].Calls; n > 0 {
					w.Errorf("the second sync wrote %d times", n)
				}
				if s, err := w.process().ReadTaskQueueStatus(w.Context()); err != nil || s.State != sheets.StateProcessed || s.Tampered+s.Holes > 0 {
					w.Errorf("got %+v, %v, want a healthy queue", s, err)
				}
			})
		})
	}
}

func TestRunImportsEditsButNotDeletions(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.editable(sheets.ImportEdits)
		if tables, err := w.process().Tables(w.Context()); err != nil || tables[1].Edits != sheets.ImportEdits {
			t.Errorf("got %+v, %v, want the stored policy", tables, err)
		}
		defer w.background(func(ctx context.Context) { _ = q.Run(ctx, nil) })()
		w.typeRow(1, 1, "Ann")
		w.deleteRow(3)
		time.Sleep(2 * time.Minute)
		w.wantRows(usersTitle, "a|Ann|2", "b|B|1", "c|C|1")
		w.wantNotes("Users", "Restored: rows cannot be deleted in this sheet.")
		w.wantFindings(q, "Users: row 4: an edit was rejected: read the row's _sync_note, then edit again or clear the note")
		assert.Must(w, w.process(func(c *sheets.Config) { c.Tables[0].Edits = sheets.OverwriteEdits }).Initialize(w.Context()))
		w.typeRow(2, 1, "Bob")
		time.Sleep(2 * time.Minute)
		w.wantRows(usersTitle, "a|Ann|2", "b|B|1", "c|C|1")
	})
}

func TestEditsOfAnAdoptedSheetKeepItsTypes(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		w.edit(func(e *sheetstest.Editor) {
			tab := e.AddTab("Orders")
			for i, row := range [][]any{{"id", "total"}, {1, 5}, {2, 6}} {
				tab.SetRow(i, 0, row...)
			}
		})
		q := w.process(func(c *sheets.Config) { c.Tables[1].Edits = sheets.ImportEdits })
		assert.Must(w, q.Initialize(w.Context()))
		w.edit(func(e *sheetstest.Editor) {
			e.Tab("Orders").Set(1, 1, "five")
			e.Tab("Orders").Set(2, 1, 6.5)
		})
		assert.Must(w, q.SyncProjection(w.Context(), "Orders"))
		w.wantRows(w.canonical("Orders"), "1|5|1", "2|6.5|2")
		w.wantNotes("Orders", "Not saved: total must be a number. You entered: total = five")
	})
}

// Rows move at any moment, also between the read and the write of a sync, and calls fail. No value is
// edited, so no transaction may be imported.
func TestSimulatedMovesAreNeverEdits(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		rapid.SyncTest(rt, func(rt *rapid.T) {
			w := newWorld(rt, sheetstest.Options{TB: rt, Profile: sheetstest.Profile(rapid.IntRange(0, 1).Draw(rt, "profile"))})
			defer w.close()
			q, versions := w.editable(sheets.ImportEditsAndDeletes), map[string]float64{"a": 1, "b": 1, "c": 1}
			for i := range 6 {
				id, key := fmt.Sprint(i), rapid.SampledFrom([]string{"a", "b", "c", "d"}).Draw(rt, "key")
				version := versions[key]
				tx := update(id, key, id, version)
				if versions[key]++; version == 0 {
					tx = insert(id, key, id)
				} else if rapid.Bool().Draw(rt, "delete") {
					tx, versions[key] = remove(id, key, "", version), 0
				}
				w.enqueue(q, tx)
				w.processAll(q)
				w.server.SetFaults(w.moveAndFail(rt))
				_ = q.SyncProjection(w.Context(), "Users") // A denied call stands for a crash.
				w.server.SetFaults(nil)
			}
			w.shown(q)
			if got := w.queueRows(colTransaction); len(got) != 3+6 {
				rt.Fatalf("got the transactions %q, want none imported", got)
			}
		})
	})
}

// moveAndFail swaps two rows before the next write, and draws faults for that write and the following.
func (w world) moveAndFail(rt *rapid.T) func(sheetstest.Call) sheetstest.Fault {
	a, b := rapid.IntRange(1, 4).Draw(rt, "row"), rapid.IntRange(1, 4).Draw(rt, "other row")
	kinds := rapid.SampledFrom([]sheetstest.Kind{sheetstest.None, sheetstest.Forbidden, sheetstest.CutAnswer, sheetstest.Late})
	faults := []sheetstest.Fault{{Kind: kinds.Draw(rt, "first"), Before: func() {
		rows := append(w.server.Rows(w.id, "Users"), make([][]any, 4)...)
		w.typeRow(a, 0, append(rows[b], make([]any, 5-len(rows[b]))...)...)
		w.typeRow(b, 0, append(rows[a], make([]any, 5-len(rows[a]))...)...)
	}}, {Kind: kinds.Draw(rt, "second")}}
	return func(c sheetstest.Call) (f sheetstest.Fault) {
		if c.Write && len(faults) > 0 {
			f, faults = faults[0], faults[1:]
		}
		return f
	}
}
