package sheets_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

func TestASyncKeepsLinksInUnchangedCells(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		const link = `=HYPERLINK("https://example.com","A")`
		q := w.start()
		w.shown(q, people("a")...)
		w.typeRow(1, 1, sheetstest.Formula(link))
		w.shown(q, update("t", "a", "A", 1))
		w.wantRows("Users", "a|"+link+"|2")
	})
}

func TestTheLastRowBelowAFrozenHeaderCanBeDeleted(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		trim := func(title string) {
			for _, tab := range w.server.Tabs(w.id) {
				if used := len(w.server.Rows(w.id, title)); tab.Title == title {
					if tab.GridProperties.FrozenRowCount != 1 {
						t.Errorf("%s: the header is not frozen", title)
					}
					w.edit(func(e *sheetstest.Editor) { e.Tab(title).DeleteRows(used, int(tab.GridProperties.RowCount)-used) })
				}
			}
		}
		w.shown(q, people("a")...)
		trim("Users")
		trim(usersTitle)
		w.shown(q, remove("t", "a", "A", 1))
		trim(queueTitle)
		time.Sleep(8 * 24 * time.Hour)
		_, err := q.Cleanup(w.Context(), sheets.CleanupOptions{})
		assert.Must(w, err)
		w.shown(q, people("b")...)
		w.wantRows("Users", "b|B|1")
	})
}

// large returns a queue whose table has the synced rows k1 to kn.
func (w world) large(n int) *sheets.Queue {
	q := w.start()
	w.edit(func(e *sheetstest.Editor) {
		for i := 1; i <= n; i++ {
			e.Tab(usersTitle).SetRow(i, 0, fmt.Sprint("k", i), "x", 1)
			e.Tab("Users").SetRow(i, 0, fmt.Sprint("k", i), "x", 1)
		}
	})
	assert.Must(w, q.ResyncProjection(w.Context(), "Users"))
	return q
}

func TestASyncReadsOnlyChangedRows(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.large(2000)
		for _, tx := range []sheets.Transaction{remove("1", "k7", "x", 1), insert("2", "new", "N"), update("3", "k900", "y", 1)} {
			w.enqueue(q, tx)
			w.processAll(q)
			w.server.ResetStats()
			assert.Must(w, q.SyncProjection(w.Context(), "Users"))
			if reads := w.server.Stats()[sheetstest.OpGet]; reads.Calls > 4 || reads.Received > 20_000 {
				t.Errorf("transaction %s: got %+v, want at most 4 reads of 20 KB", tx.ID, reads)
			}
		}
		w.wantSynced()
		w.typeRow(100, 1, "edited")
		time.Sleep(15 * time.Minute)
		w.shown(q, people("a")...)
		w.wantSynced()
	})
}

func (w world) wantSynced() {
	w.Helper()
	if tableOf(w.server.Rows(w.id, "Users")) != tableOf(w.server.Rows(w.id, usersTitle)) {
		w.Fatal("the visible sheet differs from the table")
	}
}

func TestIncrementalSyncsFollowMovedRows(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		q := w.large(510)
		w.shown(q, update("failed", "late", "L2", 1), insert("1", "late", "L"))
		// Another process adds a row, and leaves the last key where it was.
		w.shown(w.process(), remove("2", "k9", "x", 1), remove("3", "late", "L", 1))
		w.shown(w.process(), insert("4", "new", "N"), insert("5", "late", "L"))
		w.shown(q, update("6", "new", "N2", 1))
		w.wantSynced()
		w.edit(func(e *sheetstest.Editor) { e.Tab("Users").InsertRows(3, 2) })
		w.shown(q, update("7", "k50", "y", 1), remove("8", "k60", "x", 1))
		w.wantSynced()
		assert.Must(w, q.Reset(w.Context(), "failed")) // Its row is above the cursor.
		w.shown(q, people("a")...)
		w.wantSynced()
	})
}

func TestExamineReportsEditsButNotLag(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		const cure = ": a later sync undoes the edit (now: sheetsq sync -force); to keep it, write it through the queue (sheetsq import)"
		q := w.start()
		w.shown(q, people("a", "b", "c", "d")...)
		w.typeRow(1, 1, "edited")
		w.typeRow(2, 0, "z")
		want := []string{
			`Users: row 2: column "name" differs from the table` + cure, "Users: row 3: the key is not in the table" + cure,
			"Users: the sheet lacks 1 of the table's rows: call ResyncProjection (sheetsq sync -force)",
		}
		w.wantFindings(q, want...)
		w.enqueue(q, update("1", "c", "Cy", 1), remove("2", "d", "D", 1), insert("3", "e", "E"))
		w.processAll(q)
		w.wantFindings(q, want...)
		w.shown(q)
		w.wantFindings(q)
		w.edit(func(e *sheetstest.Editor) { e.Tab("Users").InsertRows(0, 1) })
		w.wantError(q.ResyncProjection(w.Context(), "Users"), sheets.CodeSchemaDrift, "must be in row 1")
		w.wantFindings(q, "Users: row 2: the header is in row 2, but must be in row 1: delete the rows above the header")
	})
}

// background runs f until the returned function is called.
func (w world) background(f func(context.Context)) (stop func()) {
	ctx, cancel := withCancel(w)
	var running sync.WaitGroup
	running.Go(func() { f(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

func TestASlowServiceStarvesNoSync(t *testing.T) {
	t.Parallel()
	for _, rows := range []int{1, 510} {
		one(t, func(w world) {
			busy, other := w.large(rows), w.process()
			w.server.SetFaults(func(sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Delay: 1500 * time.Millisecond} })
			defer w.background(func(ctx context.Context) {
				for i := 0; ctx.Err() == nil; i++ {
					if _, err := busy.Submit(ctx, people(fmt.Sprint(i))[0]); err != nil && ctx.Err() == nil {
						t.Errorf("submit: %v", err)
					}
				}
			})()
			for range 3 {
				time.Sleep(15 * time.Second)
				assert.Must(w, other.SyncProjection(w.Context(), "Users"))
			}
		})
	}
}

func TestRunCleansUpAndStatusWarns(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.shown(w.start(), people("a")...)
		time.Sleep(8 * 24 * time.Hour)
		q := w.process(func(c *sheets.Config) { c.Cleanup = &sheets.CleanupOptions{} })
		defer w.background(func(ctx context.Context) { _ = q.Run(ctx, nil) })()
		if s, err := q.ReadTaskQueueStatus(w.Context()); err != nil || s.Done != 1 || s.Cells == 0 || s.Warning != "" {
			t.Errorf("got %+v, %v, want one transaction and no warning", s, err)
		}
		w.grow(5_000_000)
		time.Sleep(2 * time.Minute)
		if s, err := q.ReadTaskQueueStatus(w.Context()); err != nil || s.Done != 0 || !strings.Contains(s.Warning, "50% full") {
			t.Errorf("got %+v, %v, want no transaction and a warning", s, err)
		}
	})
}

func TestLongHTMLStaysUsable(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		html := strings.Repeat("<b>&", 12_488) // The insert just fits, and a delete with all fields would not.
		w.shown(q, insert("1", "a", html), insert("2", "b", html[:15_000]), update("3", "b", html[:20_000], 1))
		w.wantRows("Users", "a|"+html+"|1", "b|"+html[:20_000]+"|2")
		w.shown(q, remove("4", "a", html, 1), remove("5", "b", html[:20_000], 2))
		w.wantRows("Users")
	})
}

func TestSubmitEndsWithItsCommit(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.shown(w.process(), people("a")...)
		wrote := false
		w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
			wrote = c.Write
			return sheetstest.Fault{}
		})
		if _, err := q.Submit(w.Context(), people("b")[0]); err != nil || !wrote {
			t.Errorf("got %v, and the last call was a write: %v", err, wrote)
		}
	})
}
