package sheets_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// Nothing can keep people from moving rows of internal sheets between the read and the write of a
// batch. Then a transaction may be lost or applied twice. But that is noticed, and the queue goes
// on.
func TestSimulatedEditsInsideTheWindow(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) { rapid.SyncTest(rt, simulateWindow) })
}

func simulateWindow(rt *rapid.T) {
	w := newWorld(rt, sheetstest.Options{TB: rt})
	defer w.close()
	q := w.start()
	var acked []string
	for i := range rapid.IntRange(2, 6).Draw(rt, "rounds") {
		var txs []sheets.Transaction
		for range rapid.IntRange(1, 3).Draw(rt, "transactions") {
			id := fmt.Sprintf("t%d-%d", i, len(txs))
			txs = append(txs, insert(id, id, "x"))
			acked = append(acked, id)
		}
		w.enqueue(q, txs...)
		w.server.Inject(sheetstest.OpBatchUpdate, rapid.IntRange(1, 2).Draw(rt, "write"), sheetstest.Fault{Before: func() {
			w.moveRows(rt)
		}})
		_, _ = q.ProcessTaskQueueBulk(context.Background(), sheets.ProcessOptions{})
		if rapid.Bool().Draw(rt, "pause") {
			quiet()
		}
	}
	w.server.SetFaults(nil)
	for range 4 {
		time.Sleep(10 * time.Minute)
		w.processAll(w.process())
	}
	status, err := w.process().ReadTaskQueueStatus(context.Background())
	assert.Must(w, err)
	table := w.server.Rows(w.id, usersTitle)
	for _, id := range acked {
		at := slices.Index(w.queueRows(colTransaction), id)
		applied := 0
		for _, row := range table {
			if len(row) > 0 && row[0] == id {
				applied++
			}
		}
		done := at >= 0 && w.queueRows(colStatus)[at] == "done"
		failed := at >= 0 && w.queueRows(colStatus)[at] == "failed"
		right := done && applied == 1 || failed && applied == 0
		if !right && status.Tampered+status.Holes == 0 {
			rt.Errorf("%s: done %v, failed %v, applied %d times, and nobody noticed", id, done, failed, applied)
		}
	}
	w.enqueue(w.process(), insert("last", "last", "x"))
	if p := w.processAll(w.process()); p.Done != 1 {
		rt.Errorf("the queue does not go on: %+v", p)
	}
}

// People sort and annotate a visible sheet, and add rows of their own, also while a sync is under
// way. Law ManualEdits: then it shows the table, and no note stands beside another row than its own.
func TestSimulatedPeopleInAVisibleSheet(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) { rapid.SyncTest(rt, simulatePeople) })
}

func simulatePeople(rt *rapid.T) {
	w := newWorld(rt, sheetstest.Options{TB: rt})
	defer w.close()
	q := w.start()
	version := map[string]float64{}
	own, disturbed := 0, false
	for i := range rapid.IntRange(2, 8).Draw(rt, "rounds") {
		var txs []sheets.Transaction
		for n := range rapid.IntRange(1, 4).Draw(rt, "transactions") {
			id, key := fmt.Sprintf("t%d-%d", i, n), rapid.SampledFrom([]string{"a", "b", "c", "d", "e"}).Draw(rt, "key")
			switch at := version[key]; {
			case at == 0:
				txs, version[key] = append(txs, insert(id, key, id)), 1
			case rapid.Bool().Draw(rt, "remove"):
				txs, version[key] = append(txs, remove(id, key, "", at)), 0
			default:
				txs, version[key] = append(txs, update(id, key, id, at)), at+1
			}
		}
		w.enqueue(q, txs...)
		w.processAll(q)
		if rapid.Bool().Draw(rt, "people come first") {
			own += w.editShown(rt, own)
		}
		if rapid.IntRange(0, 3).Draw(rt, "during") == 0 {
			disturbed = true
			w.server.Inject(sheetstest.OpBatchUpdate, 1, sheetstest.Fault{Before: func() { w.editShown(rt, 100+i) }})
		}
		assert.Must(w, q.SyncProjection(context.Background(), "Users"))
		w.server.SetFaults(nil)
	}
	assert.Must(w, q.ResyncProjection(context.Background(), "Users"))
	rows := w.server.Rows(w.id, "Users")
	if got, want := tableOf(rows), tableOf(w.server.Rows(w.id, usersTitle)); got != want {
		rt.Errorf("the visible sheet shows %s, the table has %s", got, want)
	}
	for _, row := range rows[1:] {
		if len(row) > 3 && row[0] != nil && row[3] != fmt.Sprint("of ", row[0]) {
			rt.Errorf("beside %v stands the note %v", row[0], row[3])
		}
		if len(row) > 1 && row[0] == nil && row[1] != nil {
			own--
		}
	}
	if own > 0 && !disturbed {
		rt.Errorf("%d rows of people are gone", own)
	}
}

// editShown makes an edit of the visible sheet, and returns how many rows of people it has added.
func (w world) editShown(rt *rapid.T, n int) (added int) {
	rows := w.server.Rows(w.id, "Users")
	at := rapid.IntRange(1, len(rows)).Draw(rt, "row")
	what := rapid.SampledFrom([]string{"own row", "note", "swap", "remove"}).Draw(rt, "edit")
	assert.Must(w, w.server.Edit(w.id, func(e *sheetstest.Editor) {
		tab := e.Tab("Users")
		keyed := at < len(rows) && len(rows[at]) > 0 && rows[at][0] != nil
		switch {
		case what == "own row":
			tab.InsertRows(at, 1)
			tab.Set(at, 1, fmt.Sprint("own ", n))
			added = 1
		case what == "note" && keyed:
			tab.Set(at, 3, fmt.Sprint("of ", rows[at][0]))
		case what == "swap" && at+1 < len(rows):
			blank := make([]any, 4)
			tab.SetRow(at, 0, append(slices.Clone(rows[at+1]), blank[len(rows[at+1]):]...)...)
			tab.SetRow(at+1, 0, append(slices.Clone(rows[at]), blank[len(rows[at]):]...)...)
		case what == "remove" && keyed:
			tab.DeleteRows(at, 1)
		}
	}))
	return added
}

// moveRows inserts a row into the queue or a table, or deletes one of the queue.
func (w world) moveRows(rt *rapid.T) {
	title := rapid.SampledFrom([]string{queueTitle, usersTitle}).Draw(rt, "sheet")
	last := len(w.server.Rows(w.id, title))
	if last < 2 {
		return
	}
	at := rapid.IntRange(1, last-1).Draw(rt, "row")
	remove := rapid.Bool().Draw(rt, "remove") && title == queueTitle // To delete a row of a table is a valid edit, which nothing need notice.
	assert.Must(w, w.server.Edit(w.id, func(e *sheetstest.Editor) {
		if remove {
			e.Tab(title).DeleteRows(at, 1)
		} else {
			e.Tab(title).InsertRows(at, 1)
		}
	}))
}
