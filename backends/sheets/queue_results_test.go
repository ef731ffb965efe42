package sheets_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

// A snapshot says where its rows stand, and up to which sequence it is complete.
func TestSnapshotsAndWhatIsPending(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.enqueue(q, people("a", "b", "c")...)
		w.processAll(q)
		w.edit(func(e *sheetstest.Editor) { e.Tab(usersTitle).InsertRows(2, 1) })
		want := func(settled int64, pending string) {
			w.Helper()
			s, err := q.ReadSnapshot(w.Context(), "Users")
			assert.Must(w, err)
			got := fmt.Sprint(s.Sheet == usersTitle, s.Numbers, len(s.Rows), s.Rows[2]["name"], s.Settled)
			assert.Equal(w, got, fmt.Sprint(true, []int{2, 4, 5}, 3, "C", settled))
			tasks, err := q.ReadPending(w.Context(), "Users")
			assert.Must(w, err)
			text := ""
			for _, task := range tasks {
				text += fmt.Sprint(task.TransactionID, " ", task.Operation, " ", task.Key, " ", task.Row["name"], "; ")
			}
			assert.Equal(w, text, pending)
		}
		want(3, "")
		w.enqueue(q, people("d")...)
		want(3, "t-d insert d D; ")
		order := sheets.Transaction{ID: "o1", Tasks: []sheets.Task{sheets.Insert("o1", "Orders", "id", sheets.Row{"id": 1, "_version": 1})}}
		w.enqueue(q, order, update("u1", "b", "Bea", 1), insert("spoiled", "s", "x"), remove("r1", "c", "C", 1))
		w.edit(func(e *sheetstest.Editor) { e.Tab(queueTitle).Set(7, colKey, "x") })
		want(3, "t-d insert d D; u1 update b Bea; r1 delete c C; ")
		w.processAll(q)
		if s, err := w.process().ReadSnapshot(w.Context(), "Orders"); err != nil || s.Settled != 8 || len(s.Rows) != 1 {
			w.Errorf("when nothing is pending: got %+v, %v, want everything settled", s, err)
		}
	})
}

// A status counts every transaction once, and has the last ten failures.
func TestStatusCountsEverything(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		txs := people("a", "b")
		for i := range 13 {
			txs = append(txs, update(fmt.Sprint("f", i), "none", "x", 1))
		}
		w.enqueue(q, txs...)
		w.processAll(q)
		assert.Must(w, q.Discard(w.Context(), "f0"))
		w.edit(func(e *sheetstest.Editor) { e.Tab(queueTitle).DeleteRows(1, 1) })
		w.enqueue(q, people("c")...)
		time.Sleep(time.Minute)
		w.enqueue(q, people("d")...)
		w.edit(func(e *sheetstest.Editor) {
			e.Tab(queueTitle).Set(20, 0, "a note")
			e.Tab(queueTitle).Set(16, colCreated, "1999-12-31T23:00:00.000Z") // By a wrong clock.
		})
		s := w.status(w.process())
		var recent string
		for _, f := range s.RecentFailures {
			recent += fmt.Sprint(f.TransactionID, " ", f.Sequence, " ", f.Code, "; ")
		}
		if want := "f12 15 conflict; f11 14 conflict; f10 13 conflict; f9 12 conflict; f8 11 conflict; f7 10 conflict; f6 9 conflict; f5 8 conflict; f4 7 conflict; f3 6 conflict; "; recent != want {
			t.Errorf("recent failures: got %s, want %s", recent, want)
		}
		s.RecentFailures, s.Cells = nil, 0
		want := sheets.QueueStatus{State: sheets.StateFailed, Pending: 2, Done: 1, Failed: 12, Discarded: 1, OldestPending: time.Date(1999, 12, 31, 23, 0, 0, 0, time.UTC), Tampered: 2, Holes: 1, Quarantined: 1, Waiting: 2}
		if fmt.Sprintf("%+v", s) != fmt.Sprintf("%+v", want) {
			t.Errorf("got %+v, want %+v", s, want)
		}
	})
}

// A failed transaction is run again only as it was.
func TestResetSaysWhyNot(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		two := update("two", "none", "x", 1)
		two.Tasks = append(two.Tasks, update("second", "none", "x", 1).Tasks...)
		w.enqueue(q, update("redacted", "none", "x", 1), update("edited", "none", "x", 1), two, insert("done", "u1", "x"), update("fine", "u1", "y", 2))
		w.processAll(q)
		w.enqueue(q, insert("open", "u2", "x"))
		w.edit(func(e *sheetstest.Editor) {
			tab := e.Tab(queueTitle)
			tab.Set(1, colPayload, `{"redacted":true}`)
			tab.Set(2, colKey, "u9")
			tab.DeleteRows(4, 1)
		})
		const unknown = ": the queue holds no failed transaction with this id"
		for _, q := range []*sheets.Queue{w.process(), q} {
			for id, want := range map[string]string{
				"redacted": `, task "redacted-1", row 2: cannot be reset: payload is redacted`,
				"edited":   `, task "edited-1", row 3: cannot be reset: does not match its fingerprint`,
				"two":      `, task "two-1", row 4: cannot be reset: incomplete: 1 of 2 rows`,
				"done":     unknown, "open": unknown, "none": unknown,
			} {
				if err := q.Reset(w.Context(), id); err == nil || err.Error() != fmt.Sprintf("sheets: invalid_task, transaction %q%s", id, want) {
					t.Errorf("got %v, want %s", err, want)
				}
			}
		}
		assert.Must(w, q.Reset(w.Context(), "fine"))
		w.wantColumn(colAttempts, "1", "1", "1", "1", "0", "0")
	})
}

// A wait ends with the verdict, whoever applies the transaction, and without one if the queue does not hold
// the transaction any more. Until then it reads less and less often.
func TestWaiting(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		n := 0
		w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
			if c.Write {
				n++
			}
			if n > 1 { // The transaction is stored, and not applied.
				return sheetstest.Fault{Kind: sheetstest.Forbidden}
			}
			return sheetstest.Fault{}
		})
		out, err := q.Submit(w.Context(), insert("t1", "u1", "Ann"))
		assert.Must(w, err)
		if out.Status != projected.Committed || out.Err == nil || out.Result.Verdict.Status != sheets.StatusPending {
			t.Errorf("got %+v, want it to be committed", out)
		}
		w.server.SetFaults(nil)
		quiet()
		gone := w.enqueue(q, insert("t2", "u2", "Bob"))[0]
		w.server.ResetStats()
		ctx, cancel := context.WithTimeout(w.Context(), 10*time.Minute)
		defer cancel()
		if v, err := gone.Wait(ctx); err == nil || v.Status != sheets.StatusPending {
			t.Errorf("a wait that was given up: got %v, %v", v, err)
		}
		if reads := w.server.Stats()[sheetstest.OpGet].Calls; reads < 55 || reads > 80 {
			t.Errorf("got %d reads in ten minutes, want about one in ten seconds", reads)
		}
		w.server.SetFaults(func(sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Kind: sheetstest.Forbidden} })
		v, err := gone.Wait(w.Context())
		if w.wantCode(err, sheets.CodeConfiguration); v.Status != sheets.StatusPending {
			t.Errorf("without access: got %v, want what is known", v)
		}
		w.server.SetFaults(nil)
		w.processAll(w.process())
		done := w.enqueue(q, insert("t1", "u1", "Ann"))[0]
		for _, r := range []sheets.Receipt{out.Result, done} {
			if v, err := r.Wait(w.Context()); err != nil || v.Status != sheets.StatusDone {
				t.Errorf("got %v, %v, want done", v, err)
			}
		}
		w.edit(func(e *sheetstest.Editor) { e.Tab(queueTitle).DeleteRows(2, 1) })
		quiet()
		r, err := w.process().Lookup(w.Context(), "t2")
		assert.Must(w, err)
		if v, err := r.Wait(w.Context()); err != nil || v != (sheets.Verdict{}) {
			t.Errorf("a transaction that is gone: got %v, %v, want no verdict", v, err)
		}
	})
}

// Run has a sweeper for the queue, and another one for the visible sheets if it is to show them.
func TestRunSetsUpItsSweepers(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		for sync, want := range map[sheets.Sync]int{sheets.SyncOff: 1, sheets.SyncSweeper: 2} {
			ctx, stop := withCancel(w)
			stop()
			sweepers := 0
			err := w.process(func(c *sheets.Config) { c.Sync = sync }).Run(ctx, func(s *projected.Sweeper[string, string]) {
				sweepers++
				pause, _ := s.Every.Start().Next(nil)
				if pause < 12*time.Second || pause > 18*time.Second || s.Timeout != 5*time.Minute || s.MinBackoff != time.Second || s.Concurrency != 1 {
					t.Errorf("got %+v, and a pause of %v", s, pause)
				}
			})
			if err == nil || sweepers != want {
				t.Errorf("got %d sweepers and %v, want %d and the error of the context", sweepers, err, want)
			}
		}
	})
}

// Without SyncSweeper, Run applies the queue and leaves the visible sheets alone. What it could not read is told to
// the hooks.
func TestRunOnlyApplies(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.enqueue(w.start(), people("a")...)
		begun := time.Now()
		w.failIf(sheetstest.Forbidden, func(sheetstest.Call) bool { return time.Since(begun) < time.Second })
		ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
		defer cancel()
		var rounds []error
		_ = w.process().Run(ctx, func(s *projected.Sweeper[string, string]) {
			s.OnRound = func(_ projected.Round, err error) { rounds = append(rounds, err) }
		})
		if len(rounds) < 3 || rounds[0] == nil || rounds[1] != nil {
			t.Errorf("got %v, want an error in the first round only", rounds)
		}
		w.wantRows(usersTitle, "a|A|1")
		w.wantRows("Users")
	})
}

// With SyncSweeper, Run visits the queue and the visible sheets only while there is something to do.
func TestRunVisitsWhatIsBehind(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.enqueue(w.start(), people("a")...)
		ctx, cancel := context.WithTimeout(w.Context(), 3*time.Minute)
		defer cancel()
		var mu sync.Mutex
		var visits []string
		_ = w.process(func(c *sheets.Config) { c.Sync = sheets.SyncSweeper }).Run(ctx, func(s *projected.Sweeper[string, string]) {
			s.OnVisit = func(key string, _ projected.Projection[string], err error) {
				mu.Lock()
				defer mu.Unlock()
				visits = append(visits, fmt.Sprint(key, " ", err))
			}
		})
		assert.EqualSlices(t, visits, []string{w.id + " <nil>", "Users <nil>"})
		w.wantRows("Users", "a|A|1")
	})
}

// A transaction may depend on one that ended before this process began.
func TestDependingOnWhatEndedLongAgo(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.enqueue(q, people("a", "b", "c")...)
		w.processAll(q)
		late := people("d")[0]
		late.DependsOn = "t-a"
		w.enqueue(q, late)
		w.processAll(w.process())
		w.wantColumn(colStatus, "done", "done", "done", "done")
	})
}

// A transaction behind one that other software has claimed waits. Its caller learns what for.
func TestSubmitBehindAClaim(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.enqueue(q, people("a")...)
		w.markProcessing(1)
		out, err := w.process().Submit(w.Context(), people("b")[0])
		assert.Must(w, err)
		if why, ok := errors.AsType[*sheets.WaitingError](out.Err); !ok || why.Behind != "t-a" || out.Status != projected.Committed {
			t.Errorf("got %+v, want it to wait behind t-a", out)
		}
		w.wantColumn(colStatus, "processing", "pending")
	})
}

// A verdict is read if this process cannot rely on what it knows, because somebody moved rows in the moment of the
// write.
func TestVerdictsAfterAnEdit(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.enqueue(q, people("a", "b")...)
		w.processAll(q)
		w.server.Inject(sheetstest.OpBatchUpdate, 2, sheetstest.Fault{Before: func() {
			assert.Must(w, w.server.Edit(w.id, func(e *sheetstest.Editor) { e.Tab(usersTitle).InsertRows(1, 1) }))
		}})
		out, err := q.Submit(w.Context(), update("t1", "b", "Bea", 1))
		assert.Must(w, err)
		if out.Status != projected.Projected || out.Result.Verdict.Status != sheets.StatusDone {
			t.Errorf("got %+v, want it to be done", out)
		}
	})
}

// What could not be applied yet is in the queue all the same.
func TestReceiptsOfWhatCouldNotBeProcessed(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.server.Inject(sheetstest.OpBatchUpdate, 2, sheetstest.Fault{Kind: sheetstest.Forbidden})
		receipts, err := q.EnqueueTasks(w.Context(), people("a", "b"), sheets.EnqueueOptions{Process: true})
		w.wantCode(err, sheets.CodeConfiguration)
		if len(receipts) != 2 || receipts[1].Sequence != 2 || receipts[1].Verdict.Status != sheets.StatusPending {
			t.Errorf("got %+v, want two that wait", receipts)
		}
	})
}

// A transaction that somebody has opened again by hand, above all that is open, is found by who reads old rows.
func TestOldRowsThatWereOpenedByHand(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.enqueue(q, update("t1", "b", "Bea", 1), people("b")[0], people("c")[0])
		w.processAll(q)
		w.wantColumn(colStatus, "failed", "done", "done")
		w.edit(func(e *sheetstest.Editor) { e.Tab(queueTitle).Set(1, colStatus, "pending") })
		other := w.process()
		status := w.status(other)
		if status.Waiting != 1 || status.Done != 2 {
			t.Errorf("got %+v, want 1 that waits and 2 done", status)
		}
		w.processAll(other)
		w.wantRows(usersTitle, "b|Bea|2", "c|C|1")
	})
}

// Without one of its sheets the queue stops, and says which it is.
func TestMissingSheetsAreNamed(t *testing.T) {
	t.Parallel()
	const fence = `sheets: fence_broken, sheet "_typed_sheets_fence": the fence is gone or was edited; call RepairFence`
	gone := func(title string) string {
		return fmt.Sprintf("sheets: sheet_not_found, sheet %q: the sheet is gone; copy it back from a copy of an earlier version (restoring a version undoes later writes)", title)
	}
	tests := []struct {
		titles []string
		want   string
		known  string // by a process that has seen the queue, if that differs
	}{
		{[]string{fenceTitle, metaTitle, queueTitle}, "sheets: configuration: the spreadsheet is not initialised", fence},
		{[]string{fenceTitle}, fence, ""},
		{[]string{metaTitle}, gone(metaTitle), ""},
		{[]string{queueTitle}, gone(queueTitle), ""},
	}
	for _, tt := range tests {
		one(t, func(w world) {
			q := w.start()
			w.edit(func(e *sheetstest.Editor) {
				for _, title := range tt.titles {
					e.Tab(title).Delete()
				}
			})
			if _, err := w.process().ReadTaskQueueStatus(w.Context()); err == nil || err.Error() != tt.want {
				t.Errorf("without %q: got %v, want %s", tt.titles, err, tt.want)
			}
			if _, err := q.ReadTaskQueueStatus(w.Context()); err == nil || err.Error() != cmp.Or(tt.known, tt.want) {
				t.Errorf("without %q: a process that knows the queue got %v, want %s", tt.titles, err, cmp.Or(tt.known, tt.want))
			}
		})
	}
	one(t, func(w world) {
		q := w.start()
		w.edit(func(e *sheetstest.Editor) { e.Tab(usersTitle).Delete() })
		_, err := q.ReadCanonical(w.Context(), "Users")
		if want := fmt.Sprintf("sheets: sheet_not_found, sheet %q: the canonical sheet is gone", usersTitle); err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
		w.edit(func(e *sheetstest.Editor) { e.Tab(queueTitle).Set(0, colStatus, "state") })
		_, err = w.process().ReadTaskQueueStatus(w.Context())
		if want := `sheets: schema_drift, sheet "_typed_sheets_task_queue", row 1: the header is not the queue's`; err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	})
}

// A new fence goes on with what is left of the old one, and with what the queue holds.
func TestWhatARepairedFenceKnows(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.enqueue(q, people("a", "b")...)
		w.processAll(q)
		time.Sleep(8 * 24 * time.Hour)
		_, err := q.Cleanup(w.Context(), sheets.CleanupOptions{})
		assert.Must(w, err)
		w.enqueue(q, insert("t3", "c", "C"), update("t4", "none", "x", 1))
		w.processAll(q)
		w.enqueue(q, people("d", "e", "f")...)
		row := func() []any { return w.server.Rows(w.id, fenceTitle)[1] }
		const removedAt = 16
		numbers := func(row []any) string { // Head, tail, counter, layout, the four counts, what was tampered with, and what was removed.
			return fmt.Sprint(row[6:removedAt])
		}
		old, removed := row(), row()[removedAt]
		if got, want := numbers(old), "[4 6 7 2 3 0 1 1 0 2]"; got != want {
			t.Fatalf("got %s, want %s", got, want)
		}
		tests := []struct {
			name string
			edit func(*sheetstest.Editor)
			want string
			when any
		}{
			{"its number edited", func(e *sheetstest.Editor) { e.Tab(fenceTitle).Set(1, 0, 1) }, "[4 6 7 3 3 0 1 1 0 2]", removed},
			{"its counter edited", func(e *sheetstest.Editor) { e.Tab(fenceTitle).SetRow(1, 0, "x", nil, "y", 0, 0, 0, 0, 0, 20) }, "[4 6 20 4 3 0 1 1 0 2]", removed},
			{"gone", func(e *sheetstest.Editor) { e.Tab(fenceTitle).Delete() }, "[4 6 20 1 3 0 1 1 0 0]", nil},
		}
		for _, tt := range tests {
			before := row()
			w.edit(tt.edit)
			assert.Must(w, w.process().RepairFence(w.Context()))
			after := row()
			if got := numbers(after); got != tt.want || after[removedAt] != tt.when {
				t.Errorf("%s: got %s, removed at %v, want %s at %v", tt.name, got, after[removedAt], tt.want, tt.when)
			}
			if after[0].(float64) < before[0].(float64)+1000 || after[2].(float64) <= before[2].(float64) {
				t.Errorf("%s: its number and epoch went from %v and %v to %v and %v", tt.name, before[0], before[2], after[0], after[2])
			}
		}
		w.processAll(w.process())
		w.wantColumn(colStatus, "done", "failed", "done", "done", "done")
	})
}
