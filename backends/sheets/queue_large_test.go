// These tests are long and use one goroutine, so that the race detector would find nothing in them.
// They need a Unix system for its processor time.

//go:build !race && unix

package sheets_test

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

// history writes n transactions into the queue that are done, as if nobody had called Cleanup.
func (w world) history(n int) {
	w.Helper()
	done := func(i int) []any {
		id := fmt.Sprintf("old-%06d", i)
		return []any{
			id + "-1", id, 0, i + 1, "done", "insert", "Users", "id", "u1", nil, `{"redacted":true}`, 1, nil, nil,
			"1999-12-01T00:00:00.000Z", "1999-12-01T00:00:00.000Z", fmt.Sprintf("%064d", i), 1,
		}
	}
	w.edit(func(e *sheetstest.Editor) {
		tab := e.Tab(queueTitle)
		for i := range n {
			tab.SetRow(1+i, 0, done(i)...)
		}
	})
}

// A warm pass reads as much with 50,000 done rows as with 10.
func TestWarmPassesReadTheSameWhateverIsDone(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	bytes, cpu := map[int]int64{}, map[int]time.Duration{}
	for _, n := range []int{10, 1_000, 50_000} {
		one(t, func(w world) {
			w.start()
			w.history(n)
			q := w.process()
			submit := func(i int) {
				id := fmt.Sprint("new", i)
				_, err := q.EnqueueTasks(w.Context(), []sheets.Transaction{insert(id, id, "x")}, sheets.EnqueueOptions{})
				assert.Must(w, err)
				quiet()
				w.processAll(q)
				quiet()
			}
			submit(0) // The first read, which is longer.
			w.server.ResetStats()
			before := processorTime(t)
			submit(1)
			cpu[n] = processorTime(t) - before
			for _, stat := range w.server.Stats() {
				bytes[n] += stat.Received
			}
		})
	}
	t.Logf("a warm pass over so many done rows reads %v bytes, and takes, with the fake service, %v if no other test runs", bytes, cpu)
	for n, got := range bytes {
		if low := bytes[10]; got < low*9/10 || got > low*11/10 {
			t.Errorf("bytes read by a warm pass over %d done rows: got %d, want within 10 %% of %d", n, got, low)
		}
	}
}

// Law ManualEdits: a submit costs as much for a table of 10,000 rows as for one of 100, also when
// processes take turns, because each follows what the others do.
func TestSubmitsCostTheSameWhateverTheTableHolds(t *testing.T) {
	t.Parallel()
	bytes := map[int]int64{}
	for _, n := range []int{100, 10_000} {
		one(t, func(w world) {
			w.start()
			w.edit(func(e *sheetstest.Editor) {
				tab := e.Tab(usersTitle)
				for i := range n {
					tab.SetRow(1+i, 0, fmt.Sprintf("old%05d", i), "x", 1)
				}
			})
			processes := []*sheets.Queue{w.process(), w.process()}
			for i := range 12 {
				if i == 2 {
					w.server.ResetStats() // Each process has read the table once.
				}
				id, old := fmt.Sprintf("t%02d", i), fmt.Sprintf("old%05d", i*7)
				tx := insert(id, id, "y")
				tx.Tasks = append(tx.Tasks, update(id+"u", old, "y", 1).Tasks[0], remove(id+"d", fmt.Sprintf("old%05d", 99-i), "x", 1).Tasks[0])
				out, err := processes[i%2].Submit(w.Context(), tx)
				assert.Must(w, err)
				if out.Result.Verdict.Status != sheets.StatusDone {
					t.Fatalf("%s: got %v, want done", id, out.Result.Verdict)
				}
				time.Sleep(10 * time.Second)
			}
			for _, stat := range w.server.Stats() {
				bytes[n] += stat.Sent + stat.Received
			}
		})
	}
	t.Logf("bytes of 10 submits, by rows of the table: %v", bytes)
	if small, large := bytes[100], bytes[10_000]; large > small*11/10 {
		t.Errorf("bytes of 10 submits: got %d for 10,000 rows, want within 10 %% of %d for 100", large, small)
	}
}

// A cleanup divides itself by what one request may hold.
func TestCleanupKeepsToTheRequestLimit(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	one(t, func(w world) {
		q := w.start()
		const n = 12_000
		w.halfExpiredHistory(n)
		w.server.SetFaults(func(c sheetstest.Call) sheetstest.Fault {
			if len(c.Body) > 1_800_000 {
				t.Errorf("a request of %d bytes", len(c.Body))
			}
			return sheetstest.Fault{}
		})
		w.server.ResetStats()
		cleaned, err := q.Cleanup(w.Context(), sheets.CleanupOptions{})
		assert.Must(w, err)
		if commits := w.server.Stats()[sheetstest.OpBatchUpdate].Calls; cleaned.Removed != n/2 || commits != 2 {
			t.Errorf("got %+v in %d commits, want %d removed in 2", cleaned, commits, n/2)
		}
		assert.Equal(t, len(w.queueRows(0)), n/2)
		status := w.status(q)
		if status.Holes != 0 || status.Done != n/2 {
			t.Errorf("status: got %+v, want %d done and no holes", status, n/2)
		}
	})
}

// halfExpiredHistory is history with every second transaction recent, so that each expired row needs a
// deletion of its own.
func (w world) halfExpiredHistory(n int) {
	w.history(n)
	recent := time.Now().UTC().Format(time.RFC3339)
	w.edit(func(e *sheetstest.Editor) {
		for i := 0; i < n; i += 2 {
			e.Tab(queueTitle).Set(1+i, colUpdated, recent)
		}
	})
}

// The cleanup fails when it reads the queue for its second commit.
func TestAnInterruptedCleanupHasWritten(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	one(t, func(w world) {
		q, wrote := w.start(), false
		w.halfExpiredHistory(12_000)
		w.failIf(sheetstest.Unauthenticated, func(c sheetstest.Call) bool {
			wrote = wrote || c.Write
			return wrote && !c.Write
		})
		cleaned, err := q.Cleanup(w.Context(), sheets.CleanupOptions{})
		assert.Equal(t, w.wantCode(err, sheets.CodeConfiguration).NotWritten(), false)
		assert.Equal(t, len(w.queueRows(0)), 12_000-cleaned.Removed)
	})
}

// processorTime returns the processor time that this process has used.
func processorTime(t *testing.T) time.Duration {
	t.Helper()
	var used syscall.Rusage
	assert.Must(t, syscall.Getrusage(syscall.RUSAGE_SELF, &used))
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// After a thousand commits the fence moves to a new sheet. No caller notices.
func TestManyCommitsRollTheFence(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	one(t, func(w world) {
		a, b := w.start(), w.process()
		const rounds = 1050
		for i := range rounds {
			id := fmt.Sprintf("t%04d", i)
			assert.Must(w, assert.Err(a.EnqueueTasks(w.Context(), []sheets.Transaction{insert(id, id, "x")}, sheets.EnqueueOptions{})))
			if i%100 == 0 {
				w.processAll(b)
				time.Sleep(3 * time.Second)
			}
		}
		w.processAll(b)
		assert.Equal(t, len(w.server.Rows(w.id, usersTitle)), rounds+1)
		if w.server.Rows(w.id, "_typed_sheets_fence_prev") == nil {
			t.Error("the fence did not move")
		}
	})
}

// A process that has just started, as that of a command, reads what is open. To find a transaction
// that has failed it reads the ids of all others, and a first submit also what tells a replay.
func TestNewProcessesReadWhatTheyNeed(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	operations := []struct {
		name   string
		perRow int64 // At most so many bytes for each row of the queue.
		call   func(w world, q *sheets.Queue) error
	}{
		{"ProcessTaskQueueBulk", 0, func(w world, q *sheets.Queue) error {
			_, err := q.ProcessTaskQueueBulk(w.Context(), sheets.ProcessOptions{})
			return err
		}},
		{"Discard", 80, func(w world, q *sheets.Queue) error { return q.Discard(w.Context(), "t1") }},
		{"Reset", 80, func(w world, q *sheets.Queue) error { return q.Reset(w.Context(), "t2") }},
		{"Submit", 400, func(w world, q *sheets.Queue) error {
			_, err := q.Submit(w.Context(), insert("t4", "u4", "x"))
			return err
		}},
	}
	const few, many = 10, 10_000
	read := map[int][]int64{}
	for _, n := range []int{few, many} {
		one(t, func(w world) {
			q := w.start()
			w.history(n)
			w.enqueue(q, update("t1", "none", "x", 1), update("t2", "none", "x", 1))
			w.processAll(q)
			w.enqueue(q, insert("t3", "u3", "x"))
			for _, op := range operations {
				other := w.process()
				w.server.ResetStats()
				assert.Must(w, op.call(w, other))
				bytes := int64(0)
				for _, stat := range w.server.Stats() {
					bytes += stat.Received
				}
				read[n] = append(read[n], bytes)
				quiet()
			}
			status := w.status(w.process())
			if status.Done != n+2 || status.Failed != 1 || status.Discarded != 1 {
				t.Errorf("status: got %+v, want %d done, 1 failed and 1 discarded", status, n+2)
			}
		})
	}
	for i, op := range operations {
		t.Logf("%s in a new process reads %d bytes with %d done rows, and %d with %d", op.name, read[few][i], few, read[many][i], many)
		if most := read[few][i]*11/10 + op.perRow*many; read[many][i] > most {
			t.Errorf("%s: got %d bytes, want at most %d", op.name, read[many][i], most)
		}
	}
}
