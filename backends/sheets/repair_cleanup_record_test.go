package sheets_test

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

var discardingConflicts = sheets.CleanupOptions{DiscardConflictsAfter: time.Hour}

func (w world) cleanUp(q *sheets.Queue, want sheets.Cleaned) {
	w.Helper()
	got, err := q.Cleanup(w.Context(), discardingConflicts)
	assert.Must(w, err)
	assert.Equal(w, got, want)
}

// bytesOfSubmit inserts a row, and returns how many bytes the process has received for that.
func (w world) bytesOfSubmit(q *sheets.Queue, key string) (received int64) {
	w.Helper()
	quiet()
	w.server.ResetStats()
	out, err := q.Submit(w.Context(), people(key)[0])
	assert.Must(w, err)
	assert.Equal(w, out.Result.Verdict.Status, sheets.StatusDone)

	for _, stat := range w.server.Stats() {
		received += stat.Received
	}
	return received
}

// wantSameAsNew checks that q knows of the queue, and of some transactions, what a new process does.
func (w world) wantSameAsNew(q *sheets.Queue, ids ...string) {
	w.Helper()
	describe := func(q *sheets.Queue) []any {
		facts := []any{w.status(q)}
		for _, id := range ids {
			receipt, err := q.Lookup(w.Context(), id)
			assert.Must(w, err)
			facts = append(facts, id, receipt.Sequence, receipt.Verdict)
		}
		return facts
	}

	quiet()
	if got, want := describe(q), describe(w.process()); !reflect.DeepEqual(got, want) {
		w.Errorf("got %+v, want %+v", got, want)
	}
}

// After a cleanup, no process reads the finished transactions or the keys of a table again.
func TestDetectableDuplicates_NoProcessRereadsTheQueueAfterACleanup(t *testing.T) {
	t.Parallel()
	each(t, func(w world) {
		cleaner, other := w.large(1000), w.process()
		expired := w.fillWeek(560)
		w.edit(func(e *sheetstest.Editor) {
			e.Tab(queueTitle).Set(5, colStatus, "failed") // It stays among the removed rows.
			e.Tab(queueTitle).Set(561, colStatus, "a note")
		})
		w.bytesOfSubmit(cleaner, "a")
		w.bytesOfSubmit(other, "b")
		usual := w.bytesOfSubmit(cleaner, "c")

		w.cleanUp(cleaner, sheets.Cleaned{Removed: expired - 1, Redacted: 1})
		for i, q := range []*sheets.Queue{cleaner, other} {
			if got := w.bytesOfSubmit(q, fmt.Sprint("after", i)); got > 2*usual {
				w.Errorf("process %d: got %d bytes after the cleanup, and %d before", i, got, usual)
			}
			w.wantSameAsNew(q, "old-000000", "old-000004", "old-000019", "old-000020", "old-000540", "t-c")
		}
	})
}

// The row numbers of a cleanup mean other transactions to a process that has missed an edit.
func TestDetectableDuplicates_ACleanupAfterAnUnseenEditForgetsNoTransaction(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.shown(q, people("old")...)
		time.Sleep(8 * 24 * time.Hour)
		w.shown(q, people("a", "b")...)
		w.shown(q, people("c", "d")...)

		rows := w.server.Rows(w.id, queueTitle)
		w.edit(func(e *sheetstest.Editor) {
			e.Tab(queueTitle).SetRow(1, 0, rows[2]...)
			e.Tab(queueTitle).SetRow(2, 0, rows[1]...)
		})
		w.cleanUp(w.process(), sheets.Cleaned{Removed: 1})
		w.wantSameAsNew(q, "t-old", "t-a")
	})
}

// A process that has slept through some transactions, and through their cleanup, must read the table's keys again.
func TestDetectableDuplicates_AnIdleProcessInsertsNoKeyTwice(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		idle, busy := w.large(100), w.process()
		w.bytesOfSubmit(idle, "last")

		// The table keeps its length and its last key.
		w.enqueue(busy, remove("d1", "k1", "x", 1), remove("d2", "last", "LAST", 1), insert("i1", "new", "x"), insert("i2", "last", "x"))
		w.processAll(busy)
		time.Sleep(8 * 24 * time.Hour)
		_, err := busy.Cleanup(w.Context(), discardingConflicts)
		assert.Must(w, err)

		_, err = idle.Submit(w.Context(), insert("again", "new", "y"))
		assert.Must(w, err)
		assert.Equal(w, len(w.server.Rows(w.id, usersTitle))-1, 101)
	})
}

func TestDetectableDuplicates_ProcessesAgreeAcrossCleanups(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		rapid.SyncTest(rt, func(rt *rapid.T) {
			w := newWorld(rt, sheetstest.Options{TB: rt})
			defer w.close()
			processes := []*sheets.Queue{w.start(), w.process()}
			pick := func() *sheets.Queue { return processes[rapid.IntRange(0, 1).Draw(rt, "process")] }

			var ids []string
			keys := map[string]bool{}
			for i := range 6 {
				key := fmt.Sprint(rapid.IntRange(0, 3).Draw(rt, "key"))
				keys[key] = true
				ids = append(ids, fmt.Sprint("t", i))
				w.enqueue(pick(), insert(ids[i], key, "x"))
				if rapid.Bool().Draw(rt, "apply") {
					w.processAll(pick())
				}

				time.Sleep(time.Duration(rapid.SampledFrom([]int{8, 4, 0}).Draw(rt, "days")) * 24 * time.Hour)
				_, err := pick().Cleanup(w.Context(), discardingConflicts)
				assert.Must(w, err)
			}

			for _, q := range processes {
				w.wantSameAsNew(q, ids...)
				w.processAll(q)
				assert.Equal(w, w.status(q).Tampered, 0)
			}
			assert.Equal(w, len(w.server.Rows(w.id, usersTitle))-1, len(keys))
		})
	})
}

// The first cleanup adds a row to the meta sheet.
func TestACleanupNeedsNoFreeCell(t *testing.T) {
	t.Parallel()
	one(t, func(measured world) {
		fill := func(w world) *sheets.Queue {
			q := w.start()
			w.shown(q, people("a")...)
			time.Sleep(8 * 24 * time.Hour)
			return q
		}
		w := newWorld(measured.tb, sheetstest.Options{TB: t, MaxCells: int64(measured.status(fill(measured)).Cells)})
		defer w.close()
		w.cleanUp(fill(w), sheets.Cleaned{Removed: 1})
	})
}
