package sheets_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

// slowReads makes every read take a second.
func (w world) slowReads() {
	w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
		if c.Write {
			return sheetstest.Fault{}
		}
		return sheetstest.Fault{Delay: time.Second}
	})
}

// Callers that need the state of the queue at the same time cost as many reads as one of them, or
// one more: a read that was sent before a call began does not show everything that the call must.
func TestConcurrentCallersShareOneRead(t *testing.T) {
	t.Parallel()
	known := []sheets.Transaction{insert("t1", "u1", "Ann")}
	tests := []struct {
		name       string
		call       func(world, *sheets.Queue) error
		cold, warm int // reads of all callers together
	}{
		{"status", func(w world, q *sheets.Queue) error {
			_, err := q.ReadTaskQueueStatus(w.Context())
			return err
		}, 4, 3}, // One is for the size of the spreadsheet.
		{"replay", func(w world, q *sheets.Queue) error {
			_, err := q.EnqueueTasks(w.Context(), known, sheets.EnqueueOptions{})
			return err
		}, 3, 1},
	}
	for _, tt := range tests {
		one(t, func(w world) {
			w.enqueue(w.start(), known...)
			q := w.process()
			w.slowReads()
			for _, want := range []int{tt.cold, tt.warm} {
				w.server.ResetStats()
				var all sync.WaitGroup
				for range 64 {
					all.Go(func() {
						if err := tt.call(w, q); err != nil {
							t.Errorf("%s: got %v, want no error", tt.name, err)
						}
					})
				}
				all.Wait()
				if got := w.server.Stats()[sheetstest.OpGet].Calls; got > want {
					t.Errorf("%s: reads of 64 callers: got %d, want at most %d", tt.name, got, want)
				}
				quiet()
			}
		})
	}
}

// A read ends when the caller that began it leaves. The callers who shared it get another one.
func TestACallerThatLeavesFailsNobodyElse(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.start()
		q := w.process()
		w.slowReads()
		ctx, leave := context.WithTimeout(w.Context(), 500*time.Millisecond)
		defer leave()
		var first sync.WaitGroup
		first.Go(func() {
			if _, err := q.ReadTaskQueueStatus(ctx); err == nil {
				t.Error("the caller that left: got no error, want the context's")
			}
		})
		synctest.Wait()
		if _, err := q.ReadTaskQueueStatus(w.Context()); err != nil {
			t.Errorf("the caller that stayed: got %v, want no error", err)
		}
		first.Wait()
	})
}

// A caller that was told that its write is done is not given a read that began before that write.
func TestNobodySharesAReadFromBeforeItsOwnWrite(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		first := w.start()
		w.enqueue(first, update("t1", "u1", "Anna", 1))
		w.processAll(first)
		w.wantColumn(colStatus, "failed")
		q := w.process()
		// The third request of the first read shows the queue before the reset, but its response
		// comes later.
		w.server.Inject(sheetstest.OpGet, 3, sheetstest.Fault{Delay: time.Minute, Stale: 1})
		var before sync.WaitGroup
		before.Go(func() { _, _ = q.ReadTaskQueueStatus(w.Context()) })
		synctest.Wait()
		assert.Must(w, q.Reset(w.Context(), "t1"))
		status := w.status(q)
		if status.State != sheets.StatePending {
			t.Errorf("after a reset: got %s, want %s", status.State, sheets.StatePending)
		}
		before.Wait()
	})
}

// A panic in the HTTP client is an error for each caller. It does not end the process, and the read
// is not repeated.
func TestAPanicInAReadIsAnError(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w.start()
		q := w.process()
		w.server.ResetStats()
		w.server.SetFaults(func(sheetstest.Call) sheetstest.Fault {
			return sheetstest.Fault{Delay: time.Second, Before: func() { panic("out of order") }}
		})
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() {
				_, err := q.ProcessTaskQueue(w.Context(), sheets.ProcessOptions{})
				if _, ok := errors.AsType[*failure.PanicError](err); !ok {
					t.Errorf("got %v, want the panic as an error", err)
				}
			})
		}
		all.Wait()
		if got := w.server.Stats()[sheetstest.OpGet].Calls; got != 3 {
			t.Errorf("reads: got %d, want one for each caller", got)
		}
	})
}
