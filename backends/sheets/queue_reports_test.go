package sheets_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

func TestAZeroReceiptWaitsForNothing(t *testing.T) {
	t.Parallel()
	_, err := sheets.Receipt{}.Wait(t.Context())
	if e, ok := errors.AsType[*sheets.Error](err); !ok || e.Code != sheets.CodeConfiguration {
		t.Errorf("got %v, want %s", err, sheets.CodeConfiguration)
	}
}

// A discarded transaction is no failure that somebody has to look at.
func TestADiscardedTransactionIsNoFailureAnyMore(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.enqueue(q, update("t1", "u1", "x", 1))
		w.processAll(q)
		assert.Must(w, q.Discard(w.Context(), "t1"))
		assert.Must(w, q.Discard(w.Context(), "t1")) // Once more, as after a lost response.
		w.wantColumn(colCode, "discarded")
		w.wantColumn(colMessage, "failed before: conflict")
		status := w.status(w.process())
		if status.State != sheets.StateProcessed || status.Failed != 0 || status.Discarded != 1 || len(status.RecentFailures) != 0 {
			t.Errorf("got %+v, want one discarded", status)
		}
	})
}

// The error of a call that has written something does not say that nothing was written.
func TestNotWrittenSaysNoMoreThanIsKnown(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		enqueue := func(id string, process bool) error {
			_, err := q.EnqueueTasks(w.Context(), []sheets.Transaction{insert(id, id, "x")}, sheets.EnqueueOptions{Process: process})
			return err
		}
		tests := []struct {
			name       string
			faults     []sheetstest.Kind // of the writes
			process    bool
			notWritten bool
		}{
			{"denied", []sheetstest.Kind{sheetstest.Unauthenticated}, false, true},
			{"response cut, then denied", []sheetstest.Kind{sheetstest.CutAnswer, sheetstest.Unauthenticated}, false, false},
			{"enqueued, then denied", []sheetstest.Kind{sheetstest.None, sheetstest.Forbidden}, true, false},
		}
		for _, tt := range tests {
			writes := 0
			w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
				if !c.Write {
					return sheetstest.Fault{}
				}
				writes++
				return sheetstest.Fault{Kind: tt.faults[min(writes, len(tt.faults))-1]}
			})
			err := enqueue(strings.ReplaceAll(tt.name, " ", "-"), tt.process)
			e, ok := errors.AsType[*sheets.Error](err)
			if !ok || e.NotWritten() != tt.notWritten || failure.IsNotWritten(err) != tt.notWritten {
				t.Errorf("%s: got %v, not written %v, want %v", tt.name, err, failure.IsNotWritten(err), tt.notWritten)
			}
			w.server.SetFaults(nil)
			quiet()
		}
	})
}

// Initialize puts right what people changed about the internal sheets. An account that may not
// protect sheets can use the queue all the same.
func TestInitializeHidesAndProtects(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.failIf(sheetstest.Forbidden, func(c sheetstest.Call) bool { return strings.Contains(string(c.Body), "addProtectedRange") })
		q := w.start()
		w.enqueue(q, insert("t1", "u1", "a"))
		w.server.SetFaults(nil)
		state := func() (hidden, protected int) {
			service, err := w.server.Service(w.Context())
			assert.Must(w, err)
			book, err := service.Spreadsheets.Get(w.id).Do()
			assert.Must(w, err)
			for _, tab := range book.Sheets {
				if tab.Properties.Hidden {
					hidden++
				}
				if len(tab.ProtectedRanges) == 1 {
					protected++
				}
			}
			return hidden, protected
		}
		if hidden, protected := state(); hidden != 5 || protected != 0 {
			t.Errorf("without the right to protect: got %d hidden and %d protected, want 5 and 0", hidden, protected)
		}
		w.unhide()
		for range 2 {
			assert.Must(w, q.Initialize(w.Context()))
			if hidden, protected := state(); hidden != 5 || protected != 5 {
				t.Errorf("after Initialize: got %d hidden and %d protected, want 5 of each", hidden, protected)
			}
		}
	})
}

// unhide shows every sheet.
func (w world) unhide() {
	w.Helper()
	service, err := w.server.Service(w.Context())
	assert.Must(w, err)
	for _, tab := range w.server.Tabs(w.id) {
		_, err = service.Spreadsheets.BatchUpdate(w.id, &sheetsv4.BatchUpdateSpreadsheetRequest{Requests: []*sheetsv4.Request{{
			UpdateSheetProperties: &sheetsv4.UpdateSheetPropertiesRequest{
				Properties: &sheetsv4.SheetProperties{SheetId: tab.SheetId}, Fields: "hidden",
			},
		}}}).Do()
		assert.Must(w, err)
	}
}

// A formula that fails is the text that people see.
func TestFormulaErrorsAreRead(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.enqueue(q, insert("t1", "u1", "a"))
		w.processAll(q)
		w.edit(func(e *sheetstest.Editor) { e.Tab(usersTitle).Set(1, 1, sheetstest.Formula("=A0")) })
		rows, err := q.ReadCanonical(w.Context(), "Users")
		assert.Must(w, err)
		if text, ok := rows[0]["name"].(string); !ok || !strings.HasPrefix(text, "#") {
			t.Errorf("got %#v, want the text of the error", rows[0]["name"])
		}
	})
}

// The scripts that share the queue would read these payloads in another way.
func TestPayloadsThatScriptsReadDifferentlyAreRefused(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		for _, payload := range []string{
			`{"Row":{"id":"u1","_version":1}}`, `{"row":{"id":"u1","name":"\ud83d","_version":1}}`, `{"row":{"id":"u1","_version":1},"expectedversion":1}`,
		} {
			tx := insert("t1", "u1", "x")
			tx.Tasks[0].Payload = payload
			_, err := q.EnqueueTasks(w.Context(), []sheets.Transaction{tx}, sheets.EnqueueOptions{})
			if fine := strings.Contains(payload, "expectedversion"); fine != (err == nil) {
				t.Errorf("%s: got %v", payload, err)
			}
		}
	})
}

// A task that was done long ago is not applied again because somebody copied its row, whoever
// finds the copy first.
func TestAtomicTransactions_ACopyOfAnOldRowIsNotApplied(t *testing.T) {
	t.Parallel()
	for _, adopted := range []bool{false, true} {
		one(t, func(w world) {
			q := w.start()
			for _, id := range []string{"t1", "t2", "t3"} {
				w.enqueue(q, insert(id, id, "x"))
				w.processAll(q)
			}
			w.edit(func(e *sheetstest.Editor) {
				e.Tab(queueTitle).SetRow(4, 0, "t1-1", "t9", 0, 9, "pending", "insert", "Users", "id", "u9", nil, `{"row":{"id":"u9","_version":1}}`, 0)
			})
			if adopted { // This commit writes below the copy.
				w.enqueue(w.process(), insert("t4", "t4", "x"))
			}
			w.processAll(w.process())
			if got := w.queueRows(colCode)[3]; got != "duplicate_task" {
				t.Errorf("code of the copy: got %q, want duplicate_task", got)
			}
		})
	}
}

// Another process may write above a note that this one has seen below the queue, because the
// note is gone or the other one has not seen it yet. Its transactions are found there.
func TestAtomicTransactions_RowsWrittenAboveANoteAreFound(t *testing.T) {
	t.Parallel()
	for notes, removed := range []bool{true, false} {
		one(t, func(w world) {
			writer := w.start()
			w.enqueue(writer, insert("t1", "u1", "Ann"))
			w.processAll(writer)
			w.edit(func(e *sheetstest.Editor) { e.Tab(queueTitle).Set(5, 3, "note") })
			reader := w.process()
			w.enqueue(reader, insert("t1", "u1", "Ann"))
			if removed {
				w.edit(func(e *sheetstest.Editor) { e.Tab(queueTitle).Set(5, 3, nil) })
			} else {
				w.server.Inject(sheetstest.OpGet, 1, sheetstest.Fault{Stale: 1})
			}
			first := w.enqueue(writer, insert("t2", "u2", "Bob"))
			quiet()
			if again := w.enqueue(reader, insert("t2", "u2", "Bob")); again[0].Sequence != first[0].Sequence {
				t.Errorf("note removed %v: the sequence of a replay: got %d, want %d", removed, again[0].Sequence, first[0].Sequence)
			}
			w.processAll(reader)
			w.wantRows(usersTitle, "u1|Ann|1", "u2|Bob|1")
			status := w.status(reader)
			if status.Done != 2 || status.Quarantined != notes {
				t.Errorf("note removed %v: got %+v, want 2 done and %d notes", removed, status, notes)
			}
		})
	}
}

// Whichever request of Initialize or Cleanup is denied first, the error says whether an earlier one wrote.
func TestNotWrittenAfterAnEarlierCommit(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(world) func() error{
		"Initialize": func(w world) func() error {
			return func() error { return w.process().Initialize(w.Context()) }
		},
		"Cleanup": func(w world) func() error {
			q := w.start()
			w.enqueue(q, update("t1", "u1", "x", 1), insert("t2", "u2", "x"))
			w.processAll(q)
			time.Sleep(8 * 24 * time.Hour)
			return func() error { _, err := q.Cleanup(w.Context(), sheets.CleanupOptions{}); return err }
		},
	} {
		for allowed, denied := 0, true; denied; allowed++ {
			one(t, func(w world) {
				call, requests, wrote := prepare(w), 0, false
				w.failIf(sheetstest.Unauthenticated, func(c sheetstest.Call) bool {
					requests++
					denied = requests > allowed
					wrote = wrote || c.Write && !denied
					return denied
				})
				if err := call(); err != nil && failure.IsNotWritten(err) == wrote {
					t.Errorf("%s after %d requests: got %v, not written %v", name, allowed, err, wrote)
				}
			})
		}
	}
}

// The call has enqueued its transaction when it fails to get its next turn.
func TestNotWrittenWithoutATurn(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		ctx, cancel := context.WithCancel(w.Context())
		defer cancel()
		var other sync.WaitGroup
		defer other.Wait()
		calls := 0
		w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
			if c.Write && calls == 0 {
				calls++
				other.Go(func() { assert.Must(w, q.Initialize(w.Context())) }) // It takes the turn after the commit.
				return sheetstest.Fault{Delay: time.Second}
			} else if calls == 1 {
				cancel()
				return sheetstest.Fault{Delay: time.Second}
			}
			return sheetstest.Fault{}
		})
		receipts, err := q.EnqueueTasks(ctx, []sheets.Transaction{insert("t1", "u1", "x")}, sheets.EnqueueOptions{Process: true})
		if e := w.wantCode(err, sheets.CodeConflict); len(receipts) != 1 || e.NotWritten() {
			t.Errorf("got %d receipts and not written %v, want 1 and false", len(receipts), e.NotWritten())
		}
	})
}
