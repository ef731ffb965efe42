// These tests are too slow under the race detector, which gets page_concurrent_test.go instead.

//go:build !race

package sheets_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

func (w world) sortDescending(title string) {
	tabs := w.server.Tabs(w.id)
	tab := tabs[slices.IndexFunc(tabs, func(tab *sheetsv4.SheetProperties) bool { return tab.Title == title })]
	assert.Must(w, w.batch(&sheetsv4.Request{SortRange: &sheetsv4.SortRangeRequest{
		Range:     &sheetsv4.GridRange{SheetId: tab.SheetId, StartRowIndex: 1},
		SortSpecs: []*sheetsv4.SortSpec{{SortOrder: "DESCENDING"}},
	}}))
}

func (w world) editTable(edit func(*sheetstest.TabEditor)) {
	w.edit(func(e *sheetstest.Editor) { edit(e.Tab(usersTitle)) })
}

func removals(first, last int) (txs []sheets.Transaction) {
	for i := first; i <= last; i++ {
		txs = append(txs, remove(fmt.Sprint("r", i), nthKey(i), "x", 1))
	}
	return txs
}

// beforeRead calls disturb before the nth read from now on. It returns a function that reports whether it did.
func (w world) beforeRead(nth int, disturb func()) (happened func() bool) {
	done := false
	w.server.Inject(sheetstest.OpGet, nth, sheetstest.Fault{Before: func() {
		done = true
		disturb()
	}})
	return func() bool { return done }
}

// Law PagesMissNoRow: each disturbance moves the row of one key from the second page to the first, before each read
// in turn.
func TestARowThatMovesBetweenPagesIsNotAbsent(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	const moving, blank = 503, 20
	key := nthKey(moving)
	tests := map[string]func(world, *sheets.Queue){
		"sort": func(w world, _ *sheets.Queue) { w.sortDescending(usersTitle) },
		"delete": func(w world, _ *sheets.Queue) {
			w.editTable(func(tab *sheetstest.TabEditor) { tab.DeleteRows(30, 10) })
		},
		"delete and insert": func(w world, _ *sheets.Queue) {
			w.editTable(func(tab *sheetstest.TabEditor) {
				tab.DeleteRows(30, 10)
				tab.InsertRows(700, 10)
			})
		},
		"swap": func(w world, _ *sheets.Queue) {
			w.editTable(func(tab *sheetstest.TabEditor) {
				tab.Set(7, 0, key)
				tab.Set(moving, 0, nthKey(7))
			})
		},
		"move into a blank row": func(w world, _ *sheets.Queue) {
			w.editTable(func(tab *sheetstest.TabEditor) {
				tab.SetRow(blank, 0, key, "x", 1)
				tab.SetRow(moving, 0, nil, nil, nil)
			})
		},
		"move over a deleted row": func(w world, _ *sheets.Queue) {
			w.editTable(func(tab *sheetstest.TabEditor) {
				tab.Set(7, 0, key)
				tab.DeleteRows(moving, 1)
			})
		},
		"second writer": func(w world, other *sheets.Queue) { w.applied(other, removals(30, 39)...) },
	}
	for name, disturb := range tests {
		for nth := 6; nth <= 9; nth++ {
			subtest(t, fmt.Sprint(name, "/", nth), one, func(w world) {
				other := w.paged(pagedRows)
				w.editTable(func(tab *sheetstest.TabEditor) { tab.SetRow(blank, 0, nil, nil, nil) })

				q := w.process()
				happened := w.beforeRead(nth, func() { disturb(w, other) })
				read, err := q.ReadRows(w.Context(), sheets.Selection{Keys: map[string][]string{"Users": {key}}})
				assert.Must(w, err)
				assert.Equal(w, happened(), true)
				assert.Equal(w, len(read["Users"].Rows), 1)

				out, err := q.Submit(w.Context(), insert("again", key, "y"))
				assert.Must(w, err)
				assert.Equal(w, out.Result.Verdict.Code, sheets.CodeConflict)
			})
		}
	}
}

func (w world) wantCanonical(rows []sheets.Row) {
	w.Helper()
	same := func(got sheets.Row, want []any) bool {
		return line([]any{got["id"], got["name"], got["_version"]}) == line(want)
	}
	if !slices.EqualFunc(rows, w.server.Rows(w.id, usersTitle)[1:], same) {
		w.Fatal("the rows that were read differ from the table")
	}
}

// Law PagesMissNoRow: a second writer deletes and inserts rows before every request, and also updates one before each
// of the first.
func TestPagesShowOneCommit(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	each(t, func(w world) {
		writer, reader := w.paged(pagedRows), w.process()
		round, writing := 0, false
		write := func() {
			round++
			writing = true
			id := fmt.Sprint("t", round)
			txs := append(removals(3*round, 3*round+1), insert(id, id, id))
			if round <= 16 {
				txs = append(txs, update(id+"u", nthKey(300+round), id, 1))
			}
			w.applied(writer, txs...)
			time.Sleep(3 * time.Second) // Until no read is stale.
			writing = false
		}
		w.server.SetFaults(func(sheetstest.Call) sheetstest.Fault {
			if writing {
				return sheetstest.Fault{}
			}
			return sheetstest.Fault{Before: write}
		})

		rows, err := reader.ReadCanonical(w.Context(), "Users")
		assert.Must(w, err)
		w.wantCanonical(rows)
	})
}

func TestImpatientCallersShareOneScan(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	one(t, func(w world) {
		w.paged(pagedRows)
		q := w.process(unpaced)
		w.server.SetFaults(func(sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Delay: time.Second} })
		selection := sheets.Selection{Keys: map[string][]string{"Users": {nthKey(600)}}, Columns: map[string][]string{"Users": {}}}
		for range 6 {
			ctx, cancel := context.WithTimeout(w.Context(), 3500*time.Millisecond)
			read, err := q.ReadRows(ctx, selection)
			cancel()
			if err == nil {
				assert.Equal(w, fmt.Sprint(read["Users"].Rows), "[map[_version:1 id:k00600]]")
				return
			}
		}
		t.Error("no call got through")
	})
}

// received returns the bytes of the responses during f.
func (w world) received(f func()) (bytes int64) {
	w.server.ResetStats()
	f()
	for _, stat := range w.server.Stats() {
		bytes += stat.Received
	}
	return bytes
}

// The keys of this table take 700 kB, and its grid ends just below them.
func TestALargeTableIsScannedOnlyInTheBackground(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	one(t, func(w world) {
		const rows, scan = 11_999, 600_000
		other := w.paged(rows)
		q := w.start()
		lookUp := func(after string, limit int64) {
			if got := w.received(func() { w.wantSelected(q, nthKey(9000), nthKey(rows)) }); got > limit {
				t.Errorf("after %s: got %d bytes, want at most %d", after, got, limit)
			}
		}
		lookUp("Initialize", scan/10)

		w.applied(other, removals(1, 20)...)
		lookUp("deletions", scan/10)

		quiet()
		w.failIf(sheetstest.Unavailable, func(sheetstest.Call) bool { return true })
		w.wantCode(assert.Err(q.ReadTaskQueueStatus(w.Context())), sheets.CodeInternalError)
		w.wantCode(assert.Err(q.ReadRows(w.Context(), sheets.Selection{Tables: []string{"Orders"}, Linearizable: true})), sheets.CodeInternalError)
		w.server.SetFaults(nil)
		lookUp("an outage", scan/10)

		var updates []sheets.Transaction
		for i := range 1500 {
			updates = append(updates, update(fmt.Sprint(i), nthKey(100+7*i), "y", 1))
		}
		for some := range slices.Chunk(updates, 500) {
			w.applied(q, some...)
		}
		lookUp("many tasks", scan/5)

		w.editTable(func(tab *sheetstest.TabEditor) { tab.Set(50, 0, "typed") })
		stop := w.background(func(ctx context.Context) { _ = q.Run(ctx, nil) })
		time.Sleep(3 * time.Minute)
		stop()
		w.wantSelected(q, "typed")
	})
}

func TestPositionsSurviveARollOfTheFence(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	one(t, func(w world) {
		writer := w.paged(pagedRows)
		reader := w.start()
		for i := 0; w.server.Rows(w.id, fenceTitle+"_prev") == nil; i++ {
			if i == 500 {
				w.wantSelected(reader, nthKey(1))
			}
			assert.Must(w, writer.ResyncProjection(w.Context(), "Orders"))
		}

		w.server.ResetStats()
		w.wantSelected(reader, nthKey(1))
		assert.Equal(w, w.server.Stats()[sheetstest.OpGet].Calls, 0)
	})
}

func TestADamagedLargeTableFailsOnlyItsOwnCalls(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	one(t, func(w world) {
		w.paged(pagedRows)
		w.editTable(func(tab *sheetstest.TabEditor) { tab.Set(600, 0, nthKey(1)) })
		q := w.start()
		wantFailure := func(code sheets.Code) {
			w.wantCode(assert.Err(q.ReadCanonical(w.Context(), "Users")), code)
			out, err := q.Submit(w.Context(), insert(string(code), "new", "y"))
			assert.Must(w, err)
			assert.Equal(w, out.Result.Verdict.Code, code)
		}
		wantFailure(sheets.CodeSchemaDrift)
		w.editTable((*sheetstest.TabEditor).Delete)
		wantFailure(sheets.CodeSheetNotFound)
	})
}

func TestSyncsOfALargeSheetFollowPeopleAndProcesses(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	each(t, func(w world) {
		q, other := w.paged(pagedRows), w.process()
		visible := func(edit func(*sheetstest.TabEditor)) func() {
			return func() { w.edit(func(e *sheetstest.Editor) { edit(e.Tab("Users")) }) }
		}
		for i, disturb := range []func(){
			func() {},
			func() { w.shown(other, insert("o1", "other", "O")) },
			func() { w.shown(other, removals(100, 110)...) },
			func() { w.sortDescending("Users") },
			visible(func(tab *sheetstest.TabEditor) { tab.DeleteRows(5, 3) }),
			visible(func(tab *sheetstest.TabEditor) { tab.InsertRows(5, 1); tab.SetRow(5, 0, nthKey(300), "copy", 1) }),
			visible(func(tab *sheetstest.TabEditor) { tab.Set(0, 3, "notes") }),
			visible((*sheetstest.TabEditor).Delete),
		} {
			disturb()
			id := fmt.Sprint("t", i)
			w.shown(q, append(removals(1+i, 1+i), insert(id, id, id), update(id+"u", nthKey(550+i), id, 1))...)
			w.wantSynced()
		}

		w.typeRow(590, 1, "edited")
		findings, err := q.Examine(w.Context())
		if err != nil || len(findings) != 1 || findings[0].Row != 591 {
			w.Errorf("got %v, %v, want the edit in row 591", findings, err)
		}
		assert.Must(w, q.ResyncProjection(w.Context(), "Users"))
		w.wantSynced()
	})
}

func TestASortDuringTheSyncOfALargeSheet(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	for nth := 6; nth <= 20; nth += 2 {
		subtest(t, fmt.Sprint(nth), one, func(w world) {
			q := w.paged(pagedRows)
			w.typeRow(600, 1, "edited")
			happened := w.beforeRead(nth, func() { w.sortDescending("Users") })
			assert.Must(w, q.ResyncProjection(w.Context(), "Users"))
			assert.Equal(w, happened(), true)
			w.wantSynced()
		})
	}
}

// Law LargeSheetsAreStillCompared: the slices reach every row within their cycle, although each sync is that of a new
// process.
func TestSlicesFindAManualEdit(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	one(t, func(w world) {
		assert.Must(w, w.paged(pagedRows).ResyncProjection(w.Context(), "Users"))
		w.typeRow(1, 1, "edited")
		w.typeRow(pagedRows, 1, "edited")
		for i := range 6 {
			time.Sleep(3 * time.Minute)
			w.shown(w.process(), people(fmt.Sprint(i))...)
		}
		w.wantSynced()
	})
}

// Law LargeSheetsAreStillCompared: a write succeeds while a page of a comparison is on its way, and the sync includes
// it.
func TestWritersDoNotWaitForAComparison(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.paged(pagedRows)
		assert.Must(w, q.Initialize(w.Context()))
		happened := w.beforeRead(10, func() { w.applied(q, update("t", nthKey(1), "y", 1)) })
		assert.Must(w, q.ResyncProjection(w.Context(), "Users"))
		assert.Equal(w, happened(), true)
		w.wantSynced()
	})
}

func TestALargeSheetIsAdoptedAndWidened(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	one(t, func(w world) {
		w.edit(func(e *sheetstest.Editor) {
			tab := e.AddTab("Users")
			tab.InsertRows(1, 12_000)
			tab.SetRow(0, 0, "id", "name", "_version", "city")
			for i := 1; i <= pagedRows; i++ {
				tab.SetRow(i, 0, nthKey(i), "x", 1, "Oslo")
			}
		})
		w.adopt()
		w.wantSynced()

		for _, column := range []string{"age", "city"} {
			wider := sheets.Table{Name: "Users", Key: "id", Columns: []string{"id", column}}
			assert.Must(w, w.process(func(c *sheets.Config) { c.Tables = []sheets.Table{wider} }).Initialize(w.Context()))
		}
		assert.Equal(w, line(w.server.Rows(w.id, usersTitle)[pagedRows]), "k00620|x|1||Oslo")
	})
}

func TestBlankRowsBelowASmallTableCostNoRequests(t *testing.T) {
	t.Parallel()
	for _, policy := range []sheets.EditPolicy{sheets.OverwriteEdits, sheets.ImportEdits} {
		one(t, func(w world) {
			q := w.editable(policy)
			requestsOfASync := func(key string) (n int) {
				time.Sleep(time.Hour) // A comparison is then due.
				w.applied(q, people(key)...)
				w.failIf(sheetstest.Unavailable, func(sheetstest.Call) bool {
					n++
					return false
				})
				assert.Must(w, q.SyncProjection(w.Context(), "Users"))
				return n
			}

			withoutBlanks := requestsOfASync("d")
			w.edit(func(e *sheetstest.Editor) { e.Tab("Users").InsertRows(5, 20_000) })
			assert.Equal(w, requestsOfASync("e"), withoutBlanks)
		})
	}
}
