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

// An operation that gets nowhere gives up after two minutes, and says what the service replied. MaxRuntime ends a pass
// sooner, ten seconds after its time.
func TestOperationsGiveUpAfterTwoMinutes(t *testing.T) {
	t.Parallel()
	calls := map[string]func(ctx context.Context, q *sheets.Queue) error{
		"ProcessTaskQueue with MaxRuntime": func(ctx context.Context, q *sheets.Queue) error {
			_, err := q.ProcessTaskQueue(ctx, sheets.ProcessOptions{MaxRuntime: 5 * time.Second})
			return err
		},
		"Submit": func(ctx context.Context, q *sheets.Queue) error {
			_, err := q.Submit(ctx, people("submitted")[0])
			return err
		},
		"ReadSnapshot": func(ctx context.Context, q *sheets.Queue) error {
			_, err := q.ReadSnapshot(ctx, "Users")
			return err
		},
		"RepairFence": func(ctx context.Context, q *sheets.Queue) error { return q.RepairFence(ctx) },
	}
	for _, op := range operations {
		calls[op.name] = func(ctx context.Context, q *sheets.Queue) error { return op.call(ctx, q, 0) }
	}
	one(t, func(w world) {
		w.enqueue(w.start(), people("a")...)
		for _, writes := range []bool{false, true} { // All requests are throttled, or only those that write.
			for name, call := range calls {
				quiet()
				w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
					if writes && !c.Write {
						return sheetstest.Fault{}
					}
					return sheetstest.Fault{Kind: sheetstest.TooManyRequests}
				})
				begun := time.Now()
				err := call(w.Context(), w.process())
				took, want := time.Since(begun), 2*time.Minute
				w.server.SetFaults(nil)
				if strings.HasSuffix(name, "MaxRuntime") {
					want = 15 * time.Second
				}
				if writes && took < 10*time.Second {
					continue // It writes nothing, or has nothing to do.
				}
				if took != want || err == nil || !strings.Contains(err.Error(), "HTTP status 429") {
					t.Errorf("%s, only writes: %v: got %v after %v, want the 429 after %v", name, writes, err, took, want)
				}
			}
		}
	})
}

// A caller whose context ends before it had its turn learns who came first. It has written nothing.
func TestCallersWhoNeverHadTheirTurn(t *testing.T) {
	t.Parallel()
	calls := map[string]func(ctx context.Context, q *sheets.Queue) error{
		"EnqueueTasks": func(ctx context.Context, q *sheets.Queue) error {
			_, err := q.EnqueueTasks(ctx, people("late"), sheets.EnqueueOptions{})
			return err
		},
		"SyncProjection": func(ctx context.Context, q *sheets.Queue) error { return q.SyncProjection(ctx, "Users") },
	}
	for name, call := range calls {
		one(t, func(w world) {
			q, other := w.start(), w.process()
			briefly := func(want string) {
				t.Helper()
				ctx, cancel := context.WithTimeout(w.Context(), time.Second)
				defer cancel()
				if e := w.wantCode(call(ctx, q), sheets.CodeConflict); !strings.HasPrefix(e.Detail, want) || !e.NotWritten() {
					t.Errorf("%s: got %v, not written %v, want %s", name, e, e.NotWritten(), want)
				}
			}
			w.server.Inject(sheetstest.OpBatchUpdate, 1, sheetstest.Fault{Delay: 10 * time.Second})
			var slow sync.WaitGroup
			slow.Go(func() { w.enqueue(q, people("slow")...) })
			time.Sleep(time.Millisecond)
			briefly("other operations of this process came first")
			slow.Wait()
			w.enqueue(other, people("other")...)
			assert.Must(w, q.SyncProjection(w.Context(), "Orders"))
			w.enqueue(q, people("again")...) // Now it is the turn of the other process.
			briefly("other processes came first")
		})
	}
}

// What does not fit one request takes several commits.
func TestLargeSyncsAreDivided(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		w.edit(func(e *sheetstest.Editor) {
			for i := range 182 {
				e.Tab(usersTitle).SetRow(1+i, 0, fmt.Sprint("u", i), strings.Repeat("x", 10_000), 1)
			}
		})
		largest := 0
		w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
			largest = max(largest, len(c.Body))
			return sheetstest.Fault{}
		})
		w.server.ResetStats()
		assert.Must(w, q.ResyncProjection(w.Context(), "Users"))
		if calls := w.server.Stats()[sheetstest.OpBatchUpdate].Calls; calls != 2 || largest > 1_800_000 || len(w.server.Rows(w.id, "Users")) != 183 {
			t.Errorf("got %d commits of up to %d bytes, want 2 of up to 1,800,000", calls, largest)
		}
	})
}

// A cleanup keeps what ended less than seven days ago, unless it is told to keep less. A day is the least.
func TestRetention(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		for _, bad := range []sheets.CleanupOptions{{MinRetention: 24*time.Hour - 1}, {MinRetention: -1}, {RedactFailedAfter: -1}} {
			_, err := q.Cleanup(w.Context(), bad)
			w.wantCode(err, sheets.CodeConfiguration)
		}
		cleanup := func(opts sheets.CleanupOptions, want sheets.Cleaned) {
			w.Helper()
			if got, err := q.Cleanup(w.Context(), opts); err != nil || got != want {
				w.Errorf("%+v: got %+v, %v, want %+v", opts, got, err, want)
			}
		}
		w.enqueue(q, update("t1", "none", "x", 1))
		w.processAll(q)
		assert.Must(w, q.Discard(w.Context(), "t1"))
		time.Sleep(7*24*time.Hour - time.Minute)
		cleanup(sheets.CleanupOptions{}, sheets.Cleaned{})
		time.Sleep(time.Minute)
		cleanup(sheets.CleanupOptions{}, sheets.Cleaned{Removed: 1})
		w.enqueue(q, update("t2", "none", "x", 1), update("t3", "none", "x", 1))
		w.processAll(q)
		time.Sleep(24 * time.Hour)
		cleanup(sheets.CleanupOptions{RedactFailedAfter: 24 * time.Hour}, sheets.Cleaned{Redacted: 2})
		assert.Must(w, q.Discard(w.Context(), "t2"))
		assert.Must(w, q.Discard(w.Context(), "t3"))
		time.Sleep(24 * time.Hour)
		cleanup(sheets.CleanupOptions{MinRetention: 24 * time.Hour}, sheets.Cleaned{Removed: 2})
	})
}
