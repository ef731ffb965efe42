package sheets_test

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/tables"
	"github.com/goferry/goferry/internal/assert"
)

// fillWeek writes n finished transactions into the queue. The first six hours of that week have expired,
// and in its last six hours every twentieth transaction is a conflict.
func (w world) fillWeek(n int) (expired int) {
	expired = n / 28
	w.edit(func(e *sheetstest.Editor) {
		tab := e.Tab(queueTitle)
		for i := range n {
			age, status, code := 2*time.Hour, "done", ""
			if i < expired {
				age = 8 * 24 * time.Hour
			}
			if i >= n-expired && i%20 == 0 {
				status, code = "failed", "conflict"
			}

			id, ended := fmt.Sprintf("old-%06d", i), time.Now().Add(-age).UTC().Format(time.RFC3339)
			tab.SetRow(1+i, 0, id+"-1", id, 0, i+1, status, "insert", "Users", "id", "u1", nil, `{"redacted":true}`, 1, code, nil,
				ended, ended, fmt.Sprintf("%064d", i), 1)
		}
	})
	return expired
}

// At 10,000 tasks a day, a cleanup costs no caller of the guide's program its deadline. A short queue
// takes as long to read here as that of a week, which -rows 70000 measures.
func TestCallersComeFirst_ACleanupStopsNoWriter(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	for _, every := range []time.Duration{time.Second, 2700 * time.Millisecond, 8 * time.Second} {
		t.Run(every.String(), func(t *testing.T) {
			t.Parallel()
			inLive(t, func(l live) {
				rows, n := max(*sheetRows, 1000), int(3*time.Minute/every)
				assert.Must(l, l.guide(func(tables.Table[User]) {}))
				expired := l.fillWeek(rows)
				quiet()
				_, err := l.process().Submit(l.Context(), sheets.Transaction{ID: "first", Tasks: []sheets.Task{
					sheets.Insert("first", "Users", "email", sheets.Row{"email": "first", "_version": 1}),
				}})
				assert.Must(l, err)
				quiet()
				l.pageScale = int64(70_000 / rows)

				assert.Must(l, serve(l.Context(), l.service, l.id, func(users tables.Table[User]) error {
					time.Sleep(20 * time.Second)
					l.steadily(n, every, func(i int) error { return signUp(l.Context(), users, address(i), "Ann") })
					return nil
				}))
				if got, want := len(l.queueRows(colStatus)), rows-expired+1+n; got != want {
					l.Errorf("the queue has %d rows, want %d", got, want)
				}
			})
		})
	}
}

// keepUpdating submits an update of a row at intervals, until stop is called.
func (w world) keepUpdating(q *sheets.Queue, key string, every time.Duration) (stop func()) {
	return w.background(func(ctx context.Context) {
		var callers sync.WaitGroup
		defer callers.Wait()
		for version := 1; ctx.Err() == nil; version++ {
			callers.Go(func() {
				_, err := q.Submit(ctx, update(fmt.Sprint(key, version), key, fmt.Sprint(version), float64(version)))
				if err != nil && ctx.Err() == nil {
					w.Errorf("submit: %v", err)
				}
			})
			time.Sleep(every)
		}
	})
}

// Run keeps syncing a sheet that people edit while its own process and another one are busy.
func TestOrderAndProgress_AnImportingSyncKeepsUpBesideABusyProcess(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	tests := []struct {
		latency time.Duration
		syncs   int
	}{
		{500 * time.Millisecond, 11},
		{2 * time.Second, 8}, // In four times as long.
	}
	for _, tt := range tests {
		subtest(t, tt.latency.String(), one, func(w world) {
			q := w.editable(sheets.ImportEdits)
			w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
				return sheetstest.Fault{Delay: tt.latency * time.Duration(90+c.N*73%40) / 100}
			})
			defer w.background(func(ctx context.Context) { _ = q.Run(ctx, nil) })()
			defer w.keepUpdating(q, "a", 6*tt.latency)()
			defer w.keepUpdating(w.process(), "b", 6*tt.latency)()

			shown := map[string]bool{}
			for i := range 30 {
				w.editUsers(func(tab tabEditor) { tab.Set(3, 1, fmt.Sprint("edit ", i)) })
				time.Sleep(40 * tt.latency)
				shown[line(w.server.Rows(w.id, "Users")[2])] = true
			}
			t.Logf("%v: %d syncs", tt.latency, len(shown))
			if len(shown) < tt.syncs {
				w.Errorf("the sheet showed %d versions of the other process's row, want at least %d", len(shown), tt.syncs)
			}
		})
	}
}

// The pause that a busy process leaves for others grows with the latency of the service, but not
// with the time that a cleanup has taken to read the queue.
func TestCallersComeFirst_ALongReadOfTheQueueLengthensNoPause(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q, other := w.start(), w.process()
		w.enqueue(q, people("a")...)
		w.server.Inject(sheetstest.OpGet, 1, sheetstest.Fault{Delay: 50 * time.Second})
		w.cleanUp(q, sheets.Cleaned{})
		w.enqueue(other, people("b")...)
		w.processAll(q)

		ctx, cancel := context.WithTimeout(w.Context(), 5*time.Second)
		defer cancel()
		_, err := q.Submit(ctx, insert("t", "c", "C"))
		assert.Must(w, err)
	})
}

// A sync retries at once only after a lost race, and not without end.
func TestCallersComeFirst_OnlyAFewLostRacesAreRetriedAtOnce(t *testing.T) {
	t.Parallel()
	const write = 5 * time.Second // A rest is four times as long.
	for cause, want := range map[string]int{"lost race": 6, "lost response": 1} {
		subtest(t, cause, one, func(w world) {
			q, rival := w.editable(sheets.ImportEdits), w.process(unpaced)
			w.enqueue(q, people("d")...)
			w.processAll(q)

			attempts := make(chan time.Time, 100)
			w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
				if !bytes.Contains(c.Body, []byte("syncLog:")) {
					return sheetstest.Fault{}
				}
				attempts <- time.Now()
				if cause == "lost response" {
					return sheetstest.Fault{Delay: write, Kind: sheetstest.CutAnswer}
				}
				return sheetstest.Fault{Delay: write, Before: func() { _, _ = rival.Submit(w.Context(), people(fmt.Sprint(c.N))[0]) }}
			})
			defer w.background(func(ctx context.Context) { _ = q.Run(ctx, nil) })()

			got := 1
			for last := <-attempts; got <= want; got++ {
				next := <-attempts
				if next.Sub(last) > 4*write {
					break
				}
				last = next
			}
			if got != want {
				w.Errorf("got %d attempts before the first rest, want %d", got, want)
			}
		})
	}
}
