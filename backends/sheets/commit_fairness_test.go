package sheets_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// operation is a public method, called so that it has something to do.
type operation struct {
	name string
	call func(ctx context.Context, q *sheets.Queue, i int) error
}

var operations = []operation{
	{"EnqueueTasks", func(ctx context.Context, q *sheets.Queue, i int) error {
		id := fmt.Sprint("enqueued", i)
		_, err := q.EnqueueTasks(ctx, []sheets.Transaction{insert(id, id, "x")}, sheets.EnqueueOptions{})
		return err
	}},
	{"ProcessTaskQueueBulk", func(ctx context.Context, q *sheets.Queue, _ int) error {
		_, err := q.ProcessTaskQueueBulk(ctx, sheets.ProcessOptions{})
		return err
	}},
	{"ReadCanonical", func(ctx context.Context, q *sheets.Queue, _ int) error {
		_, err := q.ReadCanonical(ctx, "Users")
		return err
	}},
	{"ReadTaskQueueStatus", func(ctx context.Context, q *sheets.Queue, _ int) error {
		_, err := q.ReadTaskQueueStatus(ctx)
		return err
	}},
	{"SyncProjection", func(ctx context.Context, q *sheets.Queue, _ int) error { return q.SyncProjection(ctx, "Users") }},
	{"Cleanup", func(ctx context.Context, q *sheets.Queue, _ int) error {
		_, err := q.Cleanup(ctx, sheets.CleanupOptions{})
		return err
	}},
	{"Reset", func(ctx context.Context, q *sheets.Queue, i int) error { return q.Reset(ctx, fmt.Sprint("reset", i)) }},
	{"Discard", func(ctx context.Context, q *sheets.Queue, i int) error {
		return q.Discard(ctx, fmt.Sprint("discard", i))
	}},
	{"Initialize", func(ctx context.Context, q *sheets.Queue, _ int) error { return q.Initialize(ctx) }},
	{"Resume", func(ctx context.Context, q *sheets.Queue, _ int) error {
		_, err := q.Resume(ctx)
		return err
	}},
	{"Lookup", func(ctx context.Context, q *sheets.Queue, i int) error {
		_, err := q.Lookup(ctx, fmt.Sprint("reset", i))
		return err
	}},
	{"Tables", func(ctx context.Context, q *sheets.Queue, _ int) error {
		_, err := q.Tables(ctx)
		return err
	}},
	{"Examine", func(ctx context.Context, q *sheets.Queue, _ int) error {
		_, err := q.Examine(ctx)
		return err
	}},
}

// A caller that submits without a pause keeps no other operation waiting for long, neither in
// its own process nor in another one.
func TestOrderAndProgress_ABusyWriterStarvesNobody(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		busy, other := w.start(), w.process()
		for i := range 2 {
			w.enqueue(busy, update(fmt.Sprint("reset", i), "none", "x", 1), update(fmt.Sprint("discard", i), "none", "x", 1))
		}
		w.processAll(busy)
		w.server.SetFaults(func(sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Delay: 300 * time.Millisecond} })
		stop := make(chan struct{})
		var writer sync.WaitGroup
		writer.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				if _, err := busy.Submit(w.Context(), insert(fmt.Sprint("busy", i), fmt.Sprint("busy", i), "x")); err != nil {
					t.Errorf("submit: %v", err)
				}
			}
		})
		time.Sleep(10 * time.Second)
		for i, q := range []*sheets.Queue{busy, other} {
			for _, op := range operations {
				if t.Failed() {
					break
				}
				start := time.Now()
				if err := op.call(w.Context(), q, i); err != nil {
					t.Errorf("%s in process %d: %v", op.name, i, err)
				}
				if took := time.Since(start); took > time.Minute {
					t.Errorf("%s in process %d took %v", op.name, i, took)
				}
			}
		}
		close(stop)
		writer.Wait()
	})
}

// Law OrderAndProgress: a process that begins leaves room to the others, and soon only to those that
// are still there.
func TestANewProcessSoonWaitsForNobody(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		for i := range 5 {
			w.enqueue(w.start(), insert(fmt.Sprint("old", i), fmt.Sprint("old", i), "x"))
		}
		q, begun := w.process(unpaced), time.Now()
		for i := range 50 {
			w.enqueue(q, insert(fmt.Sprint("new", i), fmt.Sprint("new", i), "x"))
		}
		if took := time.Since(begun); took > 15*time.Second {
			t.Errorf("50 writes took %v, although nobody else writes", took)
		}
	})
}

// Each job is a process that writes one row and exits, as sheetsq does.
func TestAServerDoesNotWaitForJobsThatHaveExited(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		server := w.start()
		w.server.SetFaults(func(sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Delay: 300 * time.Millisecond} })
		submit := func(q *sheets.Queue, id string) {
			if _, err := q.Submit(w.Context(), insert(id, id, "x")); err != nil {
				t.Errorf("%s: %v", id, err)
			}
		}

		var callers sync.WaitGroup
		took := make([]time.Duration, 60)
		for i := range took {
			callers.Go(func() {
				start := time.Now()
				submit(server, fmt.Sprint("server", i))
				took[i] = time.Since(start)
			})
			time.Sleep(time.Second)

			if i%5 == 0 {
				job := w.process()
				callers.Go(func() { submit(job, fmt.Sprint("job", i)) })
			}
			time.Sleep(2 * time.Second)
		}
		callers.Wait()

		slices.Sort(took)
		median, longest := took[len(took)/2], took[len(took)-1]
		t.Logf("median %v, longest %v", median, longest)
		if median > 1500*time.Millisecond || longest > 15*time.Second {
			t.Errorf("an insert took %v, and at most %v; want about a second", median, longest)
		}
	})
}

// Each operation has one budget, however many requests it makes. MaxRuntime and the context bound it
// too.
func TestEachOperationGivesUpInTime(t *testing.T) {
	t.Parallel()
	submit := operation{"Submit", func(ctx context.Context, q *sheets.Queue, i int) error {
		_, err := q.Submit(ctx, insert(fmt.Sprint("s", i), "s", "x"))
		return err
	}}
	bounded := operation{"ProcessTaskQueueBulk with MaxRuntime", func(ctx context.Context, q *sheets.Queue, _ int) error {
		_, err := q.ProcessTaskQueueBulk(ctx, sheets.ProcessOptions{MaxRuntime: 10 * time.Second})
		return err
	}}
	repair := operation{"RepairFence", func(ctx context.Context, q *sheets.Queue, _ int) error { return q.RepairFence(ctx) }}
	for _, kind := range []sheetstest.Kind{sheetstest.TooManyRequests, sheetstest.Unavailable} {
		for _, op := range append([]operation{submit, bounded, repair}, operations...) {
			t.Run(fmt.Sprint(kind, " ", op.name), func(t *testing.T) {
				t.Parallel()
				one(t, func(w world) {
					q := w.start()
					w.enqueue(q, insert("t1", "u1", "a"))
					limit := 3 * time.Minute
					if op.name == bounded.name {
						limit = 20 * time.Second
					}
					tests := []struct {
						within  time.Duration
						through int32 // How many calls get through first.
					}{{time.Hour, 0}, {5 * time.Second, 0}, {time.Hour, 1}, {time.Hour, 2}, {time.Hour, 3}}
					for _, tt := range tests {
						quiet()
						var calls atomic.Int32
						w.server.SetFaults(func(sheetstest.Call) sheetstest.Fault {
							if calls.Add(1) <= tt.through {
								return sheetstest.Fault{}
							}
							return sheetstest.Fault{Kind: kind}
						})
						ctx, cancel := context.WithTimeout(w.Context(), tt.within)
						start := time.Now()
						err := op.call(ctx, q, 0)
						cancel()
						if took := time.Since(start); took > min(limit, tt.within) || err == nil && tt.through == 0 {
							t.Errorf("after %d calls, with a context of %v: took %v, and returned %v, want an error within %v",
								tt.through, tt.within, took, err, min(limit, tt.within))
						}
					}
					w.server.SetFaults(nil)
				})
			})
		}
	}
}

// A wait outlives a short outage, and gives up after a long one.
func TestAWaitGivesUpInTime(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		receipt := w.enqueue(w.start(), insert("t1", "u1", "a"))[0]
		begun := time.Now()
		w.failIf(sheetstest.TooManyRequests, func(sheetstest.Call) bool {
			since := time.Since(begun)
			return since < time.Minute || since > time.Hour
		})
		_, err := receipt.Wait(w.Context())
		if took := time.Since(begun); err == nil || took < time.Hour+time.Minute || took > time.Hour+3*time.Minute {
			t.Errorf("got %v after %v, want an error two minutes after the first hour", err, took)
		}
	})
}

// What makes the service refuse a write is named at once, and the write is not repeated.
func TestProvenRefusalsAreNamedAtOnce(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name  string
		op    func(w world, q *sheets.Queue) error
		code  sheets.Code
		sheet string
	}{
		{"an internal title in another case", func(w world, _ *sheets.Queue) error {
			w.id = w.server.Create("other")
			w.edit(func(e *sheetstest.Editor) { e.AddTab(strings.ToUpper(metaTitle)) })
			return w.process().Initialize(w.Context())
		}, sheets.CodeSystemSheetNameCollision, strings.ToUpper(metaTitle)},
		{"a full spreadsheet", func(w world, q *sheets.Queue) error {
			w.grow(9_970_000)
			for i := range 1000 {
				if _, err := q.EnqueueTasks(w.Context(), []sheets.Transaction{insert(fmt.Sprint("f", i), "k", "x")}, sheets.EnqueueOptions{}); err != nil {
					return err
				}
				w.server.ResetStats()
			}
			return nil
		}, sheets.CodeTooLarge, ""},
		{"a protected visible sheet", func(w world, q *sheets.Queue) error {
			w.enqueue(q, insert("t1", "u1", "a"))
			w.processAll(q)
			w.edit(func(e *sheetstest.Editor) { e.Tab("Users").Protect() })
			w.server.ResetStats()
			return q.SyncProjection(w.Context(), "Users")
		}, sheets.CodeSheetProtected, "Users"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			one(t, func(w world) {
				q := w.process(unpaced)
				assert.Must(w, q.Initialize(w.Context()))
				w.server.ResetStats()
				start := time.Now()
				e := w.wantCode(tt.op(w, q), tt.code)
				if e.Sheet != tt.sheet || !e.NotWritten() {
					t.Errorf("got sheet %q, not written %v, want %q and true", e.Sheet, e.NotWritten(), tt.sheet)
				}
				if tt.code == sheets.CodeTooLarge && !strings.Contains(e.Detail, "10,000,000 cells") {
					t.Errorf("got %q, want the limit", e.Detail)
				}
				// The batch, and the probe that proves it refused.
				if writes := w.server.Stats()[sheetstest.OpBatchUpdate].Calls; writes > 2 || time.Since(start) > 10*time.Second {
					t.Errorf("%d writes in %v, want at most 2 within seconds", writes, time.Since(start))
				}
			})
		})
	}
}

// grow adds a sheet with so many cells.
func (w world) grow(cells int64) {
	w.Helper()
	service, err := w.server.Service(w.Context())
	assert.Must(w, err)
	_, err = service.Spreadsheets.BatchUpdate(w.id, &sheetsv4.BatchUpdateSpreadsheetRequest{Requests: []*sheetsv4.Request{{
		AddSheet: &sheetsv4.AddSheetRequest{Properties: &sheetsv4.SheetProperties{
			Title: "Large", GridProperties: &sheetsv4.GridProperties{RowCount: cells / 100, ColumnCount: 100},
		}},
	}}}).Do()
	assert.Must(w, err)
}

// A sweeper does not go on writing to a sheet that somebody has protected.
func TestASweeperHeedsAProtection(t *testing.T) {
	before := slog.Default() // Not parallel, because it changes the default logger.
	defer slog.SetDefault(before)
	one(t, func(w world) {
		q := w.start()
		w.enqueue(q, insert("t1", "u1", "a"))
		w.processAll(q)
		w.edit(func(e *sheetstest.Editor) { e.Tab("Users").Protect() })
		sweeper := w.process(func(c *sheets.Config) { c.Sync = sheets.SyncSweeper })
		ctx, stop := withCancel(w)
		var log bytes.Buffer
		slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
		var running sync.WaitGroup
		running.Go(func() { _ = sweeper.Run(ctx, nil) })
		w.server.ResetStats()
		time.Sleep(time.Hour)
		if writes := w.server.Stats()[sheetstest.OpBatchUpdate].Calls; writes == 0 || writes > 14 {
			t.Errorf("writes in an hour: got %d, want some, but two in ten minutes at most", writes)
		}
		stop()
		running.Wait()
		if !strings.Contains(log.String(), "sheet_protected") { // Law WrappedErrors: without a hook, failures are logged.
			t.Errorf("log: got %q, want the reason", log.String())
		}
	})
}

// Whatever any process had written when a call began is in its result, at the cost of one read.
func TestAnswersAreFresh(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		writer, reader := w.start(), w.process()
		_, err := reader.ReadTaskQueueStatus(w.Context()) // What it knows is old with each write below.
		assert.Must(w, err)
		w.enqueue(writer, insert("t1", "u1", "x"))
		w.server.ResetStats()
		status, err := reader.ReadTaskQueueStatus(w.Context())
		assert.Must(w, err)
		if reads := w.server.Stats()[sheetstest.OpGet].Calls; status.Waiting != 1 || reads != 1 {
			t.Errorf("status: got %+v by %d reads, want 1 waiting, by one read", status, reads)
		}
		w.enqueue(writer, insert("t2", "u2", "x"))
		if p := w.processAll(reader); p.Done != 2 {
			t.Errorf("process: got %+v, want 2 done", p)
		}
		w.enqueue(writer, insert("t3", "u3", "x"))
		_, err = reader.Resume(w.Context())
		assert.Must(w, err)
		w.wantColumn(colStatus, "done", "done", "done")
		for i, want := range []sheets.Verdict{{}, {Status: sheets.StatusPending}, {Status: sheets.StatusDone}} {
			switch i {
			case 1:
				w.enqueue(writer, insert("t4", "u4", "x"))
			case 2:
				w.processAll(writer)
			}
			r, err := reader.Lookup(w.Context(), "t4")
			assert.Must(w, err)
			if r.TransactionID != "t4" || r.Verdict != want {
				t.Errorf("lookup: got %+v, want %v", r, want)
			}
		}
	})
}

// One insert a second would need twice the quota, unless batches grow.
func TestASteadyLoadStaysWithinTheQuota(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		w = newWorld(w.tb, sheetstest.Options{TB: w, Quota: true, Faults: liveLatency})
		defer w.close()
		q := w.start()
		submit := func(ctx context.Context, id string) {
			if out, err := q.Submit(ctx, insert(id, id, "x")); err != nil || out.Result.Verdict.Status != sheets.StatusDone {
				w.Errorf("%s: got %+v, %v, want done", id, out, err)
			}
		}
		quiet()
		submit(w.Context(), "warm")
		quiet()
		burst, cancel := context.WithTimeout(w.Context(), 6*time.Second) // One read and ten writes, without a pause.
		defer cancel()
		for i := range 5 {
			submit(burst, fmt.Sprint("burst", i))
		}
		var callers sync.WaitGroup
		for i := range 180 {
			callers.Go(func() {
				ctx, cancel := context.WithTimeout(w.Context(), 5*time.Second)
				defer cancel()
				submit(ctx, fmt.Sprint(i))
			})
			time.Sleep(time.Second)
		}
		callers.Wait()
	})
}

// Callers that gave up while they waited for the quota have used none of it.
func TestAnOverloadLeavesNoBacklog(t *testing.T) {
	t.Parallel()
	one(t, func(w world) {
		q := w.start()
		read := func() error {
			ctx, cancel := context.WithTimeout(w.Context(), 5*time.Second)
			defer cancel()
			_, err := q.ReadRows(ctx, sheets.Selection{Tables: []string{"Users"}})
			return err
		}
		var callers sync.WaitGroup
		for range 600 {
			callers.Go(func() { _ = read() })
			time.Sleep(100 * time.Millisecond)
		}
		callers.Wait()
		assert.Must(w, read())
	})
}
