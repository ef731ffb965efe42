package sheets_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

type tabEditor = *sheetstest.TabEditor

func (w world) editUsers(f func(tabEditor)) {
	w.Helper()
	w.edit(func(e *sheetstest.Editor) { f(e.Tab("Users")) })
}

// beforeWrite makes people act between the read and the first write of the next sync.
func (w world) beforeWrite(kind sheetstest.Kind, act func()) {
	w.server.Inject(sheetstest.OpBatchUpdate, 1, sheetstest.Fault{Kind: kind, Before: act})
}

// wantInSheet checks that the rows of the visible sheet contain each text.
func (w world) wantInSheet(texts ...string) {
	w.Helper()
	got := ""
	for _, row := range w.server.Rows(w.id, "Users") {
		got += line(row) + "\n"
	}
	for _, text := range texts {
		if !strings.Contains(got, text) {
			w.Errorf("got the sheet\n%swant %q in it", got, text)
		}
	}
}

// Laws NoInventedEdits and NoSilentLossOfEdits: the columns are id, name, city, _version,
// _sync_note and _sync_stamp.
func TestEditsAreNeitherLostNorInvented(t *testing.T) {
	t.Parallel()
	type (
		queue    = *sheets.Queue
		computed = sheetstest.Computed
	)
	const same, renamed, moved = "a|A|Oslo|1 b|B|Oslo|1 c|C|Oslo|1", "a|A|Oslo|1 b|new|Oslo|2 c|C|Oslo|1", "may have moved during a sync"
	apply := func(w world, q queue, txs ...sheets.Transaction) {
		w.enqueue(q, txs...)
		w.processAll(q)
	}
	drag := func(w world) {
		rows := w.sheet("Users")
		w.editUsers(func(tab tabEditor) {
			for i, row := range rows {
				tab.SetRow(i, 1, row[2], row[1])
			}
		})
	}
	cities := func(w world, cells ...any) {
		w.editUsers(func(tab tabEditor) {
			for i, cell := range cells {
				tab.Set(1+i, 2, cell)
			}
		})
	}
	const array = "=ARRAYFORMULA(X)"
	spill := func(w world, q queue) {
		cities(w, computed{Formula: array, Value: "Oslo"}, computed{Value: "Oslo"}, computed{Value: "Oslo"})
		w.shown(q)
	}
	tests := []struct {
		name  string
		do    func(world, queue)
		table string
		sheet []string
	}{
		{"undone deletion", func(w world, q queue) {
			row := w.sheet("Users")[3]
			w.deleteRow(3)
			w.shown(q)
			w.typeRow(3, 0, row...)
			w.shown(q)
			w.wantRows(usersTitle, strings.Fields(same)[:2]...)
			w.wantInSheet("c|C|Oslo|1|Not saved: the row was deleted from the table; to add it again, clear its _sync_stamp.")
			w.typeRow(3, 5, "")
		}, same, nil},
		{"duplicated tab", func(w world, q queue) {
			old := w.sheet("Users")
			w.shown(q, people("d")...)
			w.edit(func(e *sheetstest.Editor) {
				e.Tab("Users").Delete()
				tab := e.AddTab("Users")
				for i, row := range old {
					tab.SetRow(i, 0, row...)
				}
			})
		}, same + " d|D||1", []string{"d|D||1|Restored"}},
		{"dragged column", func(w world, q queue) {
			apply(w, q, update("1", "b", "new", 1))
			w.beforeWrite(sheetstest.None, func() { drag(w) })
		}, renamed, []string{"b|Oslo|new|2|Not saved", moved}},
		{"column dragged and back around a crash", func(w world, q queue) {
			apply(w, q, update("1", "b", "new", 1))
			quiet()
			w.beforeWrite(sheetstest.HangApplied, func() { drag(w) })
			ctx, cancel := context.WithTimeout(w.Context(), 30*time.Second)
			defer cancel()
			w.wantCode(w.process().SyncProjection(ctx, "Users"), sheets.CodeUnknownOutcome)
			drag(w)
		}, renamed, []string{"b|new|Oslo|2|Not saved", moved}},
		{"inserted row", func(w world, q queue) {
			apply(w, q, update("1", "b", "new", 1))
			w.beforeWrite(sheetstest.None, func() {
				w.editUsers(func(tab tabEditor) { tab.InsertRows(2, 1) })
				w.typeRow(2, 0, "n", nil, "Bergen")
			})
		}, renamed, []string{moved, "city = Bergen; id = n"}},
		{"own row in the place of a deleted one", func(w world, q queue) {
			w.typeRow(4, 1, "own")
			apply(w, q, remove("1", "c", "C", 1))
			w.beforeWrite(sheetstest.None, func() { w.deleteRow(3) })
		}, "a|A|Oslo|1 b|B|Oslo|1", []string{moved}},
		{"typing after a failed write", func(w world, q queue) {
			apply(w, q, update("1", "b", "new", 1))
			w.beforeWrite(sheetstest.Unavailable, func() { w.typeRow(2, 1, "typed") })
		}, renamed, []string{"You entered: name = typed"}},
		{"cleared while a release adds a column", func(w world, _ queue) {
			w.typeRow(1, 2, "")
			assert.Must(w, w.process(withCity(sheets.ImportEditsAndDeletes), withPhone).Initialize(w.Context()))
		}, same, []string{"You entered: city = (blank)"}},
		{"deletion after cleanup", func(w world, q queue) {
			time.Sleep(8 * 24 * time.Hour)
			apply(w, q, people("d")...)
			if got, err := q.Cleanup(w.Context(), sheets.CleanupOptions{}); err != nil || got.Removed != 3 {
				w.Fatalf("got %+v, %v, want 3 rows removed", got, err)
			}
			w.deleteRow(3)
		}, "a|A|Oslo|1 b|B|Oslo|1 d|D||1", []string{"d|D||1||"}},
		{"deletion after cleanup of unsynced changes", func(w world, q queue) {
			apply(w, q, people("d")...)
			time.Sleep(8 * 24 * time.Hour)
			_, err := q.Cleanup(w.Context(), sheets.CleanupOptions{})
			assert.Must(w, err)
			w.deleteRow(3)
		}, same + " d|D||1", []string{"c|C|Oslo|1|Restored", "d|D||1||"}},
		{"merged and split cells", func(w world, q queue) {
			w.editUsers(func(tab tabEditor) { tab.Merge("C2:C4") })
			w.shown(q)
			w.wantInSheet("c|C||1|Not saved: city is part of a merged cell.")
			w.typeRow(2, 1, "new")
			w.shown(q)
			w.editUsers(tabEditor.Unmerge)
		}, renamed, []string{"b|new|Oslo|2", "c|C|Oslo|1"}},
		{"loading formula", func(w world, q queue) {
			cities(w, computed{Formula: array}, nil, nil)
			w.shown(q)
			spill(w, q)
		}, same, []string{"a|A|{" + array + " Oslo}|1||"}},
		{"replaced array formula", func(w world, q queue) {
			spill(w, q)
			row := sheets.Row{"id": "a", "city": "Rome", "_version": 2}
			w.shown(q, sheets.Transaction{ID: "1", Tasks: []sheets.Task{sheets.Update("1", "Users", "id", 1, row)}})
			cities(w, "Rome", nil, nil)
		}, "a|A|Rome|2 b|B|Oslo|1 c|C|Oslo|1", []string{"You entered: city = " + array, "c|C|Oslo|1||"}},
		{"deleted key beside formulas", func(w world, q queue) {
			spill(w, q)
			w.typeRow(2, 6, computed{Formula: "=OWN()", Value: ""})
			apply(w, q, remove("1", "a", "A", 1), remove("2", "b", "B", 1))
		}, "c|C|Oslo|1", []string{array, "=OWN()"}},
		{"own columns with one header", func(w world, _ queue) {
			w.typeRow(0, 6, "memo", "memo")
			w.typeRow(2, 1, "new")
		}, renamed, nil},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			each(t, func(w world) {
				q := w.process(withCity(sheets.ImportEditsAndDeletes))
				assert.Must(w, q.Initialize(w.Context()))
				w.edit(func(e *sheetstest.Editor) {
					for i, key := range []string{"a", "b", "c"} {
						e.Tab("Users").SetRow(1+i, 0, key, strings.ToUpper(key), "Oslo")
					}
				})
				w.shown(q)
				tt.do(w, q)
				for range 2 {
					w.server.ResetStats()
					assert.Must(w, q.SyncProjection(w.Context(), "Users"))
					w.wantRows(usersTitle, strings.Fields(tt.table)...)
					w.wantInSheet(tt.sheet...)
				}
				if n := w.server.Stats()[sheetstest.OpBatchUpdate].Calls; n > 0 {
					w.Errorf("the second sync wrote %d times", n)
				}
			})
		})
	}
}

func TestAThrottledSyncReadsAgain(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.editable(sheets.ImportEdits)
		w.editUsers(func(tab tabEditor) { tab.ProtectRange("1:1") }) // It must be blamed for nothing.
		w.enqueue(q, update("1", "b", "new", 1))
		w.beforeWrite(sheetstest.None, func() {
			w.server.Inject(sheetstest.OpBatchUpdate, 1, sheetstest.Fault{Kind: sheetstest.TooManyRequests, Before: func() { w.typeRow(2, 1, "typed") }})
		})
		w.shown(q)
		w.wantInSheet("You entered: name = typed")
		w.typeRow(2, 3, "")
		w.wantFindings(q)
	})
}

func TestTypingDuringAdoptionLeavesANote(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.start()
		w.edit(func(e *sheetstest.Editor) { e.AddTab("Staff").SetRow(0, 0, "id", "name") })
		w.edit(func(e *sheetstest.Editor) { e.Tab("Staff").SetRow(1, 0, "a", "Ann") })
		w.server.Inject(sheetstest.OpBatchUpdate, 2, sheetstest.Fault{Before: func() {
			w.edit(func(e *sheetstest.Editor) { e.Tab("Staff").Set(1, 1, "Anne") })
		}})
		staff := sheets.Table{Name: "Staff", Key: "id", Columns: []string{"id", "name"}, Edits: sheets.ImportEdits}
		assert.Must(w, w.process(func(c *sheets.Config) { c.Tables = []sheets.Table{staff} }).Initialize(w.Context()))
		w.wantNotes("Staff", "Not saved: the table has another version of this row. You entered: name = Anne")
	})
}

// Law NoInventedEdits: numbers are imported as what people typed, by adoption and by syncs.
func TestFormattedNumbersKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		enter := func(row int, id, name any, nameFormat string, due any, dueFormat string) {
			w.editUsers(func(tab tabEditor) {
				tab.SetRow(row, 0, id, name, due)
				for column, format := range []string{"00000", nameFormat, dueFormat} {
					if format != "" {
						tab.Format(row, column, format)
					}
				}
			})
		}
		w.edit(func(e *sheetstest.Editor) {
			e.SetTimeZone("Europe/Oslo")
			e.AddTab("Users").SetRow(0, 0, "id", "name", "due")
		})
		enter(1, "a", 0.15, "0%", 46085, "yyyy-mm-dd")
		q := w.process(func(c *sheets.Config) {
			c.Tables[0] = sheets.Table{Name: "Users", Key: "id", Columns: []string{"id", "name", "due"}, Edits: sheets.ImportEdits}
			c.Tables[0].Types = map[string]string{"id": "string", "name": "string", "due": "time,optional"}
		})
		assert.Must(w, q.Initialize(w.Context()))
		enter(2, "b", 46085, "yyyy-mm-dd", nil, "")
		enter(3, "c", 7, "", 2026, "")
		enter(4, 2134, "x", "", nil, "")
		enter(5, "e", 2134, "00000", 46204.5, "yyyy-mm-dd hh:mm")
		w.shown(q)
		w.wantRows(usersTitle, "a|15%|2026-03-04T00:00:00+01:00|1", "b|2026-03-04||1", "e|02134|2026-07-01T12:00:00+02:00|1")
		w.wantNotes("Users", "Not saved: due must be a date. / Not saved: id is a formatted number; format the column as plain text and enter it again.")
		w.wantInSheet("a|0.15|46085|", "e|2134|46204.5|")

		w.shown(q, people("f")...) // The new row has the format of the one above.
		w.typeRow(6, 1, 501)
		w.shown(q)
		if got := line(w.server.Rows(w.id, usersTitle)[4]); got != "f|00501||2" {
			t.Errorf("got %s, want f|00501||2", got)
		}
	})
}

func TestEditsAreSavedBesideABusyProcess(t *testing.T) {
	if testing.Short() {
		t.Skip("slow: runs without -short")
	}
	t.Parallel()
	for _, latency := range []time.Duration{200 * time.Millisecond, 500 * time.Millisecond, time.Second} {
		subtest(t, latency.String(), one, func(w world) {
			q, busy := w.editable(sheets.ImportEdits), w.process()
			w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
				return sheetstest.Fault{Delay: latency * time.Duration(80+c.N*73%40) / 100}
			})
			defer w.background(func(ctx context.Context) {
				for i := 0; ctx.Err() == nil; i++ {
					if _, err := busy.Submit(ctx, update(fmt.Sprint(i), "b", "B", float64(i+1))); err != nil && ctx.Err() == nil {
						w.Errorf("submit: %v", err)
					}
				}
			})()
			for i := range 12 {
				time.Sleep(time.Duration(i%3*65) * time.Second) // After two minutes the busy process has forgotten this one.
				w.typeRow(1, 1, fmt.Sprint(i))
				assert.Must(w, q.SyncProjection(w.Context(), "Users"))
				if got, want := line(w.server.Rows(w.id, usersTitle)[1]), fmt.Sprintf("a|%d|%d", i, i+2); got != want {
					w.Fatalf("got %s, want %s", got, want)
				}
			}
		})
	}
}

func TestCallsOfASyncThatImports(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.editable(sheets.ImportEditsAndDeletes)
		w.enqueue(q, update("1", "b", "new", 1))
		w.processAll(q)
		w.typeRow(1, 1, "Ann")
		for _, want := range [][2]int{{5, 3}, {3, 0}} {
			w.server.ResetStats()
			assert.Must(w, q.SyncProjection(w.Context(), "Users"))
			if stats := w.server.Stats(); [2]int{stats[sheetstest.OpGet].Calls, stats[sheetstest.OpBatchUpdate].Calls} != want {
				t.Errorf("got %+v, want %v reads and writes", stats, want)
			}
		}
	})
}

// Such a write takes several batches, and only the last one's response is checked.
func TestALargeWriteIsVerifiedByARead(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	one(t, func(w world) {
		q, long := w.editable(sheets.ImportEditsAndDeletes), strings.Repeat("x", 49_000)
		for i := range 40 {
			w.enqueue(q, insert(fmt.Sprint(i), fmt.Sprint(i), long))
		}
		w.enqueue(q, update("u", "a", "new", 1))
		w.processAll(q)
		swap := func() {
			rows := w.sheet("Users")
			w.typeRow(1, 0, rows[2]...)
			w.typeRow(2, 0, rows[1]...)
		}
		w.beforeWrite(sheetstest.None, swap)
		w.server.Inject(sheetstest.OpBatchUpdate, 2, sheetstest.Fault{Before: swap})
		assert.Must(w, q.SyncProjection(w.Context(), "Users"))
		if got := w.queueRows(colTransaction); len(got) != 3+40+1 {
			t.Errorf("got the transactions %q, want none imported", got)
		}
		w.wantSynced()
	})
}
