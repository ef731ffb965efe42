package storetest

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/mishap"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// LogsOnAFullDisk fills the disk of a database twice, while callers append to its logs and a sweeper runs. Until there
// is room again, Submit fails with errors that are not permanent, and reads go on. In the end, each acknowledged input
// is in its log once, and the view has it at the position that its caller was told.
func LogsOnAFullDisk(t *testing.T, kind durable.Kind, disk *mishap.Disk) {
	const callers, keys = 50, 5

	store := &tailedLogs{LogStore: durable.NewLog[string, int, string, int](kind), shown: map[string]int64{}}
	view := projected.Tail("shown", (*tailedLogs).show)
	assert.Must(t, view.Register(store, t.Context()))

	count := func(n int, _ Entry, pos int64) (next, entry int, result int64, accepted bool) {
		return n + 1, n, pos, true
	}
	position := func(at backends.At[string, int]) int64 { return at.Pos }
	write := projected.OnLogs(Entry.Ident, count, position, schedule.Spaced(5*time.Millisecond).And(schedule.Recurs(3)), view)

	keyOf := func(e Entry) string { return fmt.Sprint("k", e.N%keys) }
	lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, keyOf, write.Provide(store).Call)

	var sweeping, submitting sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	defer func() {
		cancel()
		submitting.Wait()
		assert.NoError(t, lanes.Close(t.Context()))
		sweeping.Wait()
	}()
	sweeping.Go(func() { _ = projected.NewSweeper(write, store, view.PendingKeys).Run(ctx) })

	var (
		stopped         atomic.Bool
		acks, failures  atomic.Int64
		positionsOfEach = make([]map[string]int64, callers)
	)
	for caller := range callers {
		told := map[string]int64{}
		positionsOfEach[caller] = told

		submitting.Go(func() {
			// After an error the caller resubmits the same input, even if it is to stop.
			for isRetry := false; ctx.Err() == nil && (isRetry || !stopped.Load()); {
				input := Entry{ID: fmt.Sprint(caller, "-", len(told)), N: caller}
				outcome, err := lanes.Submit(ctx, input)
				isRetry = err != nil

				switch {
				case err == nil:
					told[input.ID] = outcome.Result
					acks.Add(1)
				case failure.IsPermanent(err):
					t.Errorf("%s: got the permanent error %v, want one that passes", input.ID, err)
					return
				default:
					failures.Add(1)
				}
			}
		})
	}

	awaitMore := func(what string, counter *atomic.Int64) {
		want := counter.Load() + 2*callers
		Until(t, what, func() bool { return counter.Load() >= want })
	}
	for range 2 {
		awaitMore("acknowledgements", &acks)

		assert.Must(t, disk.Fill())
		awaitMore("failures on the full disk", &failures)
		assert.NoError(t, assert.Err(store.Read(ctx, "k0")))
		assert.Must(t, disk.Free())
	}
	awaitMore("acknowledgements", &acks)
	stopped.Store(true)
	submitting.Wait()

	told := map[string]int64{}
	for _, positions := range positionsOfEach {
		maps.Copy(told, positions)
	}
	Until(t, "a view with all acknowledged inputs", func() bool { return store.shows(told) })

	stored := 0
	for n := range keys {
		stored += assert.Value(store.Read(ctx, keyOf(Entry{N: n}))).State
	}
	assert.Equal(t, stored, len(told))
}

// tailedLogs are logs that count their entries, with a view in memory.
type tailedLogs struct {
	*durable.LogStore[string, int, string, int]

	mu    sync.Mutex
	shown map[string]int64 // guarded by mu; the position of each ID
}

func (l *tailedLogs) show(_ context.Context, _ string, entries []backends.At[string, int]) []error {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, at := range entries {
		l.shown[at.ID] = at.Pos
	}
	return make([]error, len(entries))
}

func (l *tailedLogs) shows(positions map[string]int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Equal(l.shown, positions)
}
