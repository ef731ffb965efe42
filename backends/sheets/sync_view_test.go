package sheets_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// people returns inserts of users with the given keys, whose names are the keys in capitals.
func people(keys ...string) []sheets.Transaction {
	var txs []sheets.Transaction
	for _, key := range keys {
		txs = append(txs, insert("t-"+key, key, strings.ToUpper(key)))
	}
	return txs
}

// shown applies transactions and brings the visible sheet up to date.
func (w world) shown(q *sheets.Queue, txs ...sheets.Transaction) {
	w.Helper()
	w.enqueue(q, txs...)
	w.processAll(q)
	assert.Must(w, q.SyncProjection(w.Context(), "Users"))
}

// Law ManualEdits: what people write in their own columns stays beside its row, whatever happens to
// the others, and wherever they put it.
func TestNotesStayBesideTheirRows(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		q := w.start()
		w.shown(q, people("a", "b", "c", "d")...)
		w.edit(func(e *sheetstest.Editor) {
			tab := e.Tab("Users")
			tab.SetRow(0, 3, "note")
			tab.SetRow(1, 3, "of a")
			tab.SetRow(2, 3, "of b")
			tab.SetRow(3, 0, "d", "D", 1, "of d") // They have sorted the rows.
			tab.SetRow(4, 0, "c", "C", 1, "of c")
		})
		w.shown(q, remove("t5", "a", "A", 1), update("t6", "c", "Cy", 1), insert("t7", "e", "E"))
		w.wantRows("Users", "|||of a", "b|B|1|of b", "d|D|1|of d", "c|Cy|2|of c", "e|E|1")
	})
}

// Law ManualEdits: a row without a key is people's own. Neither the import nor a sync changes it.
func TestRowsWithoutAKeyAreKept(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		w.visibleUsers("u1|Ann|", "|call the others|", "u2|Bob|")
		q := w.adopt()
		w.wantRows(usersTitle, "u1|Ann|1", "u2|Bob|1")
		w.shown(q, insert("t1", "u3", "Cy"), remove("t2", "u2", "Bob", 1))
		w.wantRows("Users", "u1|Ann|1", "|call the others", "u3|Cy|1")
	})
}

// Law ManualEdits: rows that people insert while a table is imported are imported, too. Nothing is
// removed by a sync before the import is complete.
func TestAnImportLosesNoRow(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		var rows []string
		for i := range 1500 {
			rows = append(rows, fmt.Sprintf("u%d|name|", i))
		}
		w.visibleUsers(rows...)
		w.dies(4, func(ctx ctx) { _ = w.process(overwriting).Initialize(ctx) })
		if got := len(w.server.Rows(w.id, usersTitle)); got != 1001 {
			t.Fatalf("rows after the first part: got %d, want 1001", got)
		}
		w.wantCode(w.process().SyncProjection(w.Context(), "Users"), sheets.CodeSheetNotFound)
		w.edit(func(e *sheetstest.Editor) {
			tab := e.Tab("Users")
			tab.InsertRows(1, 1)
			tab.SetRow(1, 0, "first", "by hand")
		})
		q := w.process()
		assert.Must(w, q.Initialize(w.Context()))
		assert.Must(w, q.SyncProjection(w.Context(), "Users"))
		for _, title := range []string{usersTitle, "Users"} {
			if got := len(w.server.Rows(w.id, title)); got != 1502 {
				t.Errorf("%s: got %d rows, want 1502", title, got)
			}
		}
	})
}

// Law ManualEdits: a row that somebody adds between the last read of an import and its write is
// imported, too, and the first sync keeps it.
func TestRowsAddedDuringAnImportAreImported(t *testing.T) {
	t.Parallel()
	for _, rows := range [][]string{nil, {"u1|Ann|", "u2|Bob|"}} { // A blank sheet, and one with rows.
		each(t, func(w world) {
			want := []string{}
			if rows == nil {
				w.edit(func(e *sheetstest.Editor) { e.AddTab("Users") })
			} else {
				w.visibleUsers(rows...)
				want = append(want, "u1|Ann|1", "u2|Bob|1")
			}
			typed := 0
			w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
				body := string(c.Body)
				if !strings.Contains(body, "projectionMigration:Users") || !strings.Contains(body, "completed") || typed == 3 {
					return sheetstest.Fault{} // Only the writes that would complete the import.
				}
				typed++
				want = append(want, fmt.Sprintf("typed%d|by hand|1", typed))
				return sheetstest.Fault{Before: func() {
					assert.Must(w, w.server.Edit(w.id, func(e *sheetstest.Editor) {
						e.Tab("Users").SetRow(0, 0, "id", "name", "_version")
						e.Tab("Users").SetRow(len(want), 0, fmt.Sprint("typed", typed), "by hand")
					}))
				}}
			})
			q := w.adopt()
			assert.Must(w, q.SyncProjection(w.Context(), "Users"))
			w.wantRows(usersTitle, want...)
			w.wantRows("Users", want...)
			if typed != 3 {
				w.Errorf("typed %d rows, want 3: the import was completed too soon", typed)
			}
		})
	}
}

// Law ManualEdits: a sync finds out that somebody moved rows between its read and its write, and
// mends what it has written to the wrong ones.
func TestASyncMendsWhatItWroteToTheWrongRows(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name string
		edit func(*sheetstest.TabEditor)
	}{
		{"a row inserted above", func(e *sheetstest.TabEditor) { e.InsertRows(1, 1) }},
		{"a row deleted above", func(e *sheetstest.TabEditor) { e.DeleteRows(1, 1) }},
		{"rows swapped", func(e *sheetstest.TabEditor) {
			e.SetRow(2, 0, "c", "C", 1)
			e.SetRow(3, 0, "b", "B", 1)
		}},
	}
	for _, tt := range tests {
		subtest(t, tt.name, each, func(w world) {
			q := w.start()
			w.shown(q, people("a", "b", "c", "d")...)
			w.enqueue(q, update("t5", "b", "Bea", 1), remove("t6", "c", "C", 1), insert("t7", "e", "E"))
			w.processAll(q)
			w.server.Inject(sheetstest.OpBatchUpdate, 1, sheetstest.Fault{Before: func() {
				assert.Must(w, w.server.Edit(w.id, func(e *sheetstest.Editor) { tt.edit(e.Tab("Users")) }))
			}})
			assert.Must(w, q.SyncProjection(w.Context(), "Users"))
			if got, want := tableOf(w.server.Rows(w.id, "Users")), "a A 1, b Bea 2, d D 1, e E 1"; got != want {
				w.Errorf("got %s, want %s", got, want)
			}
			status := w.status(q)
			if status.Tampered != 0 {
				w.Errorf("an edit of a visible sheet counts as %d edits of internal ones", status.Tampered)
			}
		})
	}
}

// Law ManualEdits: a cell that was written to the wrong row is mended there, so that notes stay
// beside their rows.
func TestNotesSurviveAMoveDuringASync(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.shown(q, people("a", "b")...)
		w.edit(func(e *sheetstest.Editor) {
			e.Tab("Users").Set(1, 3, "of a")
			e.Tab("Users").Set(2, 3, "of b")
		})
		w.enqueue(q, update("t3", "b", "Bea", 1))
		w.processAll(q)
		w.server.Inject(sheetstest.OpBatchUpdate, 1, sheetstest.Fault{Before: func() {
			assert.Must(w, w.server.Edit(w.id, func(e *sheetstest.Editor) { e.Tab("Users").InsertRows(1, 1) }))
		}})
		assert.Must(w, q.SyncProjection(w.Context(), "Users"))
		w.wantRows("Users", "", "a|A|1|of a", "b|Bea|2|of b")
	})
}

// A sync that may not write says which sheet is protected, at once.
func TestProtectedVisibleSheets(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.edit(func(e *sheetstest.Editor) { e.Tab("Users").Protect() })
		w.enqueue(q, people("a")...)
		w.processAll(q)
		start := time.Now()
		if e := w.wantCode(q.SyncProjection(w.Context(), "Users"), sheets.CodeSheetProtected); e.Sheet != "Users" {
			t.Errorf("got %v, want it to name the sheet", e)
		}
		if took := time.Since(start); took > 10*time.Second {
			t.Errorf("took %v", took)
		}
	})
}

// A sync does nothing if no transaction has changed the table. Another one can be forced.
func TestResyncOverwritesEdits(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		q := w.start()
		w.shown(q, people("a", "b")...)
		w.edit(func(e *sheetstest.Editor) { e.Tab("Users").SetRow(2, 0, "a", "by hand") })
		assert.Must(w, q.SyncProjection(w.Context(), "Users"))
		w.wantRows("Users", "a|A|1", "a|by hand|1")
		assert.Must(w, q.ResyncProjection(w.Context(), "Users"))
		w.wantRows("Users", "a|A|1", "b|B|1")
		w.wantCode(q.ResyncProjection(w.Context(), "Nothing"), sheets.CodeSheetNotFound)
	})
}

// Law ManualEdits: a visible sheet that was renamed is found by its id, and one that was deleted is
// made anew.
func TestVisibleSheetsThatPeopleRenamedOrDeleted(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		q := w.start()
		w.shown(q, people("a")...)
		for i, title := range []string{"USERS", "Our users"} {
			w.edit(func(e *sheetstest.Editor) { e.Tab(w.visibleTitle()).Rename(title) })
			w.shown(q, insert(fmt.Sprint("t", i), fmt.Sprint(i), "x"))
			assert.Must(w, w.process().Initialize(w.Context()))
		}
		w.wantRows("Our users", "a|A|1", "0|x|1", "1|x|1")
		w.edit(func(e *sheetstest.Editor) { e.Tab("Our users").Delete() })
		assert.Must(w, q.SyncProjection(w.Context(), "Users"))
		w.wantRows("Our users", "a|A|1", "0|x|1", "1|x|1")
	})
}

// visibleTitle returns the title of the sheet that shows the users.
func (w world) visibleTitle() string {
	w.Helper()
	for _, tab := range w.server.Tabs(w.id) {
		if strings.HasSuffix(strings.ToLower(tab.Title), "users") {
			return tab.Title
		}
	}
	w.Fatal("no visible sheet of Users")
	return ""
}

// A release may add a column to a table. Processes of the one before go on.
func TestANewColumnIsARelease(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		old := w.start()
		w.shown(old, people("a", "b")...)
		w.edit(func(e *sheetstest.Editor) { e.Tab("Users").Set(1, 3, "a remark") })
		release := func(c *sheets.Config) {
			c.Tables = []sheets.Table{{Name: "Users", Key: "id", Columns: []string{"id", "email", "name"}}}
		}
		withEmail := sheets.Transaction{ID: "t1", Tasks: []sheets.Task{
			sheets.Update("t1-1", "Users", "id", 1, sheets.Row{"id": "b", "email": "b@x", "_version": 2}),
		}}
		next := w.process(release)
		_, err := next.EnqueueTasks(w.Context(), []sheets.Transaction{withEmail}, sheets.EnqueueOptions{})
		w.wantCode(err, sheets.CodeInvalidTask) // Initialize comes first.
		assert.Must(w, next.Initialize(w.Context()))
		assert.Must(w, w.process().Initialize(w.Context())) // A process of the old release that starts late.
		w.enqueue(next, withEmail)
		w.shown(old, insert("t2", "c", "C"))
		w.wantRows(usersTitle, "a|A|1", "b|B|2|b@x", "c|C|1")
		w.wantRows("Users", "a|A|1||a remark", "b|B|2|b@x", "c|C|1")
	})
}

// A sheet that people made without a column for versions is taken over as it is.
func TestAPlainSheetIsTakenOver(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		w.edit(func(e *sheetstest.Editor) {
			tab := e.AddTab("Orders")
			tab.SetRow(0, 0, "total", "id")
			tab.SetRow(1, 0, 5, "o1")
		})
		q := w.adopt()
		w.wantRows(w.canonical("Orders"), "o1|5|1")
		w.enqueue(q, sheets.Transaction{ID: "t1", Tasks: []sheets.Task{
			sheets.Update("t1-1", "Orders", "id", 1, sheets.Row{"id": "o1", "total": 6, "_version": 2}),
		}})
		w.processAll(q)
		assert.Must(w, q.SyncProjection(w.Context(), "Orders"))
		w.wantRows("Orders", "6|o1")
	})
}

// A column that people add to a canonical sheet does not stop a sync. One that they delete from the
// visible sheet comes back.
func TestColumnsThatPeopleChanged(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.shown(q, people("a")...)
		w.edit(func(e *sheetstest.Editor) {
			e.Tab(usersTitle).Set(0, 3, "extra")
			e.Tab("Users").Set(0, 1, "Name")
		})
		w.shown(q, people("b")...)
		w.wantRows("Users", "a|A|1|A", "b||1|B")
		w.edit(func(e *sheetstest.Editor) { e.Tab("Users").Set(0, 0, "key") })
		w.enqueue(q, people("c")...)
		w.processAll(q)
		if e := w.wantCode(q.SyncProjection(w.Context(), "Users"), sheets.CodeSchemaDrift); !strings.Contains(e.Detail, `"id"`) {
			t.Errorf("got %v, want it to name the key column", e)
		}
	})
}

// A transaction that names a column which the table does not have is refused, with the name.
func TestUnknownColumnsAreRefused(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		tests := []struct {
			task sheets.Task
			name string
		}{
			{sheets.Insert("1", "Users", "id", sheets.Row{"id": "a", "nmae": "Ann", "_version": 1}), `"nmae"`},
			{sheets.Insert("1", "Users", "name", sheets.Row{"id": "a", "name": "Ann", "_version": 1}), `"name"`},
		}
		for _, tt := range tests {
			tx := sheets.Transaction{ID: "t", Tasks: []sheets.Task{tt.task}}
			_, err := q.Submit(w.Context(), tx)
			if e := w.wantCode(err, sheets.CodeInvalidTask); !strings.Contains(e.Detail, tt.name) || e.Task != "1" {
				t.Errorf("got %v, want it to name %s", e, tt.name)
			}
		}
		w.wantColumn(colTransaction)
	})
}

// A first sync of 10,000 rows takes two commits.
func TestSyncWritesRows(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	one(t, func(w world) {
		table := sheets.Table{Name: "Big", Key: "id", Columns: []string{"id", "a", "b", "c", "d"}}
		q := w.process(func(c *sheets.Config) { c.Tables = []sheets.Table{table} })
		assert.Must(w, q.Initialize(w.Context()))
		w.edit(func(e *sheetstest.Editor) {
			tab := e.Tab(w.canonical("Big"))
			for i := range 10_000 {
				tab.SetRow(1+i, 0, fmt.Sprint("key", i), "some text", i, "more text", true, 1)
			}
		})
		w.server.ResetStats()
		assert.Must(w, q.ResyncProjection(w.Context(), "Big"))
		writes := w.server.Stats()[sheetstest.OpBatchUpdate]
		if writes.Calls != 2 || writes.Sent > 3_500_000 {
			t.Errorf("got %d commits of %d bytes, want 2 of at most 3.5 MB", writes.Calls, writes.Sent)
		}
		if got := len(w.server.Rows(w.id, "Big")); got != 10_001 {
			t.Errorf("rows: got %d, want 10,001", got)
		}
	})
}
