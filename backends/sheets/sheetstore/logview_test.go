package sheetstore_test

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/sheetstore"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

var payments = sheetstore.LogTable("Payments", "account", "euros")

// pipeline returns a new process with empty logs.
func (b book) pipeline(t *testing.T) projected.Provided[*backends.Error, string, Payment, string, int64] {
	view := sheetstore.LogView[Logs](b.open(t), payments.Name, paymentRow)
	return projected.OnLogs(Payment.Ident, pay, paidBefore, schedule.Stop(), view).Provide(memory.NewLogOf[Logs]())
}

func (b book) wantPayments(t *testing.T, want int) {
	t.Helper()
	if got := len(b.Rows(b.id, b.title("_typed_sheets_data_Payments"))) - 1; got != want {
		t.Errorf("rows: got %d, want %d", got, want)
	}
}

func TestLogViewIsBatchedAndIdempotent(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		b.SetFaults(slow)
		for range 2 { // The second process has no checkpoints, and projects every entry again.
			b.ResetStats()
			write := b.pipeline(t)
			together(50, func(account int) {
				outs, err := write.Call(t.Context(), fmt.Sprint(account), []Payment{{"p1", 1}, {"p2", 2}})
				if err != nil || outs[1].Status != projected.Projected {
					t.Errorf("got %+v, %v, want projected", outs, err)
				}
			})
			if t.Log(b.calls(), "calls"); b.calls() > 6 {
				t.Errorf("100 rows: got %d calls, want at most 6", b.calls())
			}
			b.wantPayments(t, 100)
		}
	}, payments)
}

func TestLogViewSkipsOnlyTheInvalidRow(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		b.Inject(sheetstest.OpBatchUpdate, 2, sheetstest.Fault{Kind: sheetstest.CutAnswer})
		outs, err := b.pipeline(t).Call(t.Context(), "acme", []Payment{{"p1", 1}, {"p2", math.Inf(1)}, {"p3", 3}})
		assert.Must(t, err)
		if !errors.Is(outs[1].Err, backends.ErrInvalid) || outs[2].Status != projected.Projected {
			t.Errorf("got %+v, want only the second entry rejected", outs)
		}
		b.wantPayments(t, 2)
	}, payments)
}

func TestLogViewWaitsForMissingColumn(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		write := b.pipeline(t)
		outs, err := write.Call(t.Context(), "acme", []Payment{{"p1", 1}})
		assert.Must(t, err)
		if err := outs[0].Err; failure.IsPermanent(err) || !strings.Contains(fmt.Sprint(err), `no column "euros"`) {
			t.Errorf("got %v, want a transient error that names the column", err)
		}
		assert.Must(t, b.queue(t, payments).Initialize(t.Context()))
		_, err = write.Resume(t.Context(), "acme")
		assert.Must(t, err)
		b.wantPayments(t, 1)
	}, sheetstore.LogTable("Payments", "account"))
}

func TestLogAuditRefillsLostRows(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		logs, canonical := memory.NewLogOf[Logs](), b.title("_typed_sheets_data_Payments")
		view := sheetstore.LogView[Logs](b.open(t), payments.Name, paymentRow)
		_, err := projected.OnLogs(Payment.Ident, pay, paidBefore, schedule.Stop(), view).Provide(logs).
			Call(t.Context(), "acme", []Payment{{"p1", 1}, {"p2", 2}, {"p3", 3}, {"p4", 4}})
		assert.Must(t, err)
		assert.Must(t, b.Edit(b.id, func(e *sheetstest.Editor) {
			e.Tab(canonical).Set(1, 2, 9)
			e.Tab(canonical).DeleteRows(3, 2)
		}))
		got, err := sheetstore.LogAudit(logs, b.open(t), payments.Name, paymentRow).Rebuild(t.Context(), audit.Keys("acme"))
		if err != nil || got.Missing != 2 || got.Mended != 2 || got.Different != 1 {
			t.Errorf("got %v, %v, want 2 rows refilled and 1 different", got, err)
		}
		b.wantPayments(t, 4)
	}, payments)
}

func noteRow(e goferry.Entry[string]) sheets.Row {
	if e.Deleted {
		return sheets.Row{"text": "deleted"}
	}
	if e.Events[0] == "" {
		return nil
	}
	return sheets.Row{"text": e.Events[0]}
}

func TestSubscription(t *testing.T) {
	table := sheetstore.LogTable("Notes", "text")
	withBook(t, func(t *testing.T, b book) {
		texts := []string{"=1+1", "007", "1/2/2024", "+49 30", "'quoted", "TRUE"}
		requests := []goferry.Request[string]{{Key: "ann", ID: "no row"}}
		for i := range 300 {
			requests = append(requests, goferry.Request[string]{Key: "ann", ID: fmt.Sprint(i), Command: texts[i%len(texts)]})
		}
		b.SetFaults(slow)
		store, db := goferry.Memory(), b.open(t)
		for _, delivery := range []string{"first", "repeated"} {
			b.ResetStats()
			notes := goferry.Define("notes", func(_ int, text string) ([]string, error) { return []string{text}, nil }, func(int, string) int { return 0 })
			other, err := goferry.Open(t.Context(), store, notes)
			assert.Must(t, err)
			assert.Must(t, errors.Join(other.DropView(t.Context(), "Notes"), other.Close(t.Context()))) // It forgets the checkpoint.
			notes.Views = append(notes.Views, sheetstore.Subscription(db, "Notes", noteRow))
			service, err := goferry.Open(t.Context(), store, notes)
			assert.Must(t, err)
			_, errs := service.SubmitAll(t.Context(), requests)
			assert.Must(t, errors.Join(errors.Join(errs...), service.WaitIdle(t.Context()), service.Close(t.Context())))
			if t.Log(delivery, b.calls()); b.calls() == 0 || b.calls() > 10 {
				t.Errorf("%s delivery: got %d calls, want 1 to 10", delivery, b.calls())
			}
		}
		assert.Must(t, b.queue(t, table).SyncProjection(t.Context(), "Notes"))
		rows := b.Rows(b.id, "Notes")[1:]
		if len(rows) != 300 {
			t.Errorf("got %d rows, want 300", len(rows))
		}
		for i, row := range rows {
			if row[1] != texts[i%len(texts)] {
				t.Fatalf("row %d: got %#v, want %q", i, row[1], texts[i%len(texts)])
			}
		}
	}, table)
}

func TestSubscriptionRemovesTheRowsOfADeletedKey(t *testing.T) {
	table := sheetstore.LogTable("Notes", "text")
	withBook(t, func(t *testing.T, b book) {
		notes := goferry.Define("notes", func(_ int, text string) ([]string, error) { return []string{text}, nil }, func(int, string) int { return 0 })
		notes.Views = append(notes.Views, sheetstore.Subscription(b.open(t), "Notes", noteRow))
		service, err := goferry.Open(t.Context(), goferry.Memory(), notes)
		assert.Must(t, err)
		note := func(key, text string) {
			_, errs := service.SubmitAll(t.Context(), []goferry.Request[string]{{Key: key, ID: text, Command: text}})
			assert.Must(t, errors.Join(errs[0], service.WaitIdle(t.Context())))
		}
		note("bob", "without origin")
		queue := b.queue(t, table)
		assert.Must(t, queue.Initialize(t.Context()))
		note("ann", "secret")
		note("bob", "kept")
		assert.Must(t, queue.SyncProjection(t.Context(), "Notes"))
		assert.Must(t, service.Delete(t.Context(), "ann"))
		note("ann", "anew")
		assert.Must(t, errors.Join(service.Close(t.Context()), queue.SyncProjection(t.Context(), "Notes")))
		for _, tab := range b.Tabs(b.id) {
			cells, want := fmt.Sprint(b.Rows(b.id, tab.Title)), strings.Contains(tab.Title, "Notes")
			if strings.Contains(cells, "secret") || want && (len(b.Rows(b.id, tab.Title)) != 5 || !strings.Contains(cells, "anew")) {
				t.Errorf("%s: got %s, want every note but the secret", tab.Title, cells)
			}
		}
	}, sheets.Table{Name: "Notes", Key: "key", Columns: []string{"key", "text"}})
}

// Law DeletionAfterRemoval: the tombstone has the offset 0, and the key is used again before the
// view gets it.
func TestSubscriptionRemovesTheRowsOfARemovedKey(t *testing.T) {
	table := sheetstore.LogTable("Notes", "text")
	withBook(t, func(t *testing.T, b book) {
		notes := goferry.Define("notes", func(_ int, text string) ([]string, error) { return []string{text}, nil }, func(int, string) int { return 0 })
		notes.Views = append(notes.Views, sheetstore.Subscription(b.open(t), "Notes", noteRow))
		notes.Retention = goferry.Retention{Entries: time.Minute, IDs: time.Minute}
		notes.Finished = func(int) bool { return true }
		service, err := goferry.Open(t.Context(), goferry.Memory(), notes)
		assert.Must(t, err)
		note := func(text string) {
			_, err := service.Submit(t.Context(), "ann", text, text)
			assert.Must(t, err)
		}

		note("secret 1")
		note("secret 2")
		time.Sleep(3 * time.Minute)
		_, next, err := service.State(t.Context(), "ann")
		assert.Must(t, err)
		assert.Equal(t, next, 0)

		assert.Must(t, service.Delete(t.Context(), "ann"))
		note("anew")
		assert.Must(t, errors.Join(service.WaitIdle(t.Context()), service.Close(t.Context())))

		cells := fmt.Sprint(b.Rows(b.id, b.title("_typed_sheets_data_Notes")))
		if strings.Contains(cells, "secret") || !strings.Contains(cells, "anew") {
			t.Errorf("got %s, want only the new note", cells)
		}
	}, table)
}

// Law Deletion: deleting a key in one service leaves the rows that another has for the same key.
func TestServicesShareALogTable(t *testing.T) {
	table := sheetstore.LogTable("Notes", "text")
	withBook(t, func(t *testing.T, b book) {
		db := b.open(t)
		open := func(name string) *goferry.Service[int, string, string] {
			definition := goferry.Define(name, func(_ int, text string) ([]string, error) { return []string{text}, nil }, func(int, string) int { return 0 })
			definition.Views = append(definition.Views, sheetstore.Subscription(db, "Notes", noteRow))
			service, err := goferry.Open(t.Context(), goferry.Memory(), definition)
			assert.Must(t, err)
			return service
		}
		note := func(service *goferry.Service[int, string, string], text string) {
			_, errs := service.SubmitAll(t.Context(), []goferry.Request[string]{{Key: "ann", ID: text, Command: text}})
			assert.Must(t, errors.Join(errs[0], service.WaitIdle(t.Context())))
		}

		orders, reviews := open("orders"), open("reviews")
		note(reviews, "unattributed")
		assert.Must(t, b.queue(t, table).Initialize(t.Context()))
		note(reviews, "praise")
		for _, text := range []string{"secret 1", "secret 2", "secret 3"} {
			note(orders, text)
		}
		assert.Must(t, errors.Join(orders.Delete(t.Context(), "ann"), orders.WaitIdle(t.Context()), orders.Close(t.Context()), reviews.Close(t.Context())))

		cells := fmt.Sprint(b.Rows(b.id, b.title("_typed_sheets_data_Notes")))
		if strings.Contains(cells, "secret") || !strings.Contains(cells, "praise") || !strings.Contains(cells, "unattributed") {
			t.Errorf("got %s, want only the reviews", cells)
		}
	}, sheets.Table{Name: "Notes", Key: "key", Columns: []string{"key", "text", "_origin"}})
}

// Law ManualEdits: the writer lacks the view, so the tombstone and the entry after it are delivered together.
func TestATombstoneLeavesTheLaterRowsOfItsKey(t *testing.T) {
	withBook(t, func(t *testing.T, b book) {
		db := goferry.Memory()
		notes := goferry.Define("notes", func(_ int, text string) ([]string, error) { return []string{text}, nil }, func(int, string) int { return 0 })
		writer, err := goferry.Open(t.Context(), db, notes)
		assert.Must(t, err)
		assert.Must(t, assert.Err(writer.Submit(t.Context(), "ann", "1", "secret")))
		assert.Must(t, writer.Delete(t.Context(), "ann"))
		assert.Must(t, assert.Err(writer.Submit(t.Context(), "ann", "2", "anew")))
		assert.Must(t, writer.Close(t.Context()))

		notes.Views = append(notes.Views, sheetstore.Subscription(b.open(t), "Notes", noteRow))
		service, err := goferry.Open(t.Context(), db, notes)
		assert.Must(t, err)
		assert.Must(t, errors.Join(service.WaitIdle(t.Context()), service.Close(t.Context())))

		if cells := fmt.Sprint(b.Rows(b.id, b.title("_typed_sheets_data_Notes"))); !strings.Contains(cells, "anew") {
			t.Errorf("got %s, want the new note", cells)
		}
	}, sheetstore.LogTable("Notes", "text"))
}
