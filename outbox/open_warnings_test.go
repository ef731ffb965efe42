package outbox_test

import (
	"log/slog"
	"runtime"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func TestOpenWarnsIfMaxInFlightSwitchesStallAfterOff(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		table    outbox.Table[Receipt]
		lanes    ferry.Config
		warnings int
	}{
		"the defaults":     {outbox.InMemory[Receipt](), ferry.Config{}, 0},
		"only MaxInFlight": {outbox.InMemory[Receipt](), ferry.Config{MaxInFlight: 3}, 1},
		"both are set":     {outbox.InMemory[Receipt](), ferry.Config{MaxInFlight: 3, StallAfter: time.Second}, 0},
		"off on purpose":   {outbox.InMemory[Receipt](), ferry.Config{MaxInFlight: 3, StallAfter: -1}, 0},
		"it was never on":  {newTable(), ferry.Config{MaxInFlight: 3}, 0},
	} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			log := &logLines{}
			options := outbox.Options{Lanes: test.lanes, Logger: slog.New(slog.NewTextHandler(log, nil))}
			newLedger(t, test.table, outbox.Config{}).open(options)

			log.wantAfter(t, 0, test.warnings, "has switched Lanes.StallAfter off")
		})
	}
}

func TestOpenFollowsTheDefaultLogger(t *testing.T) {
	withLog(t, func(t *testing.T, earlier *logLines) {
		l, _ := downLedger(t)
		o := assert.Value(outbox.Open(l.write, l.table, keyK, outbox.Options{}))
		defer o.Close(t.Context())

		later := &logLines{}
		slog.SetDefault(slog.New(slog.NewTextHandler(later, nil)))
		assert.ErrorContains(t, assert.Err(o.Submit(t.Context(), Payment{})), "ID is empty")
		later.wantAfter(t, time.Second, 1, "batch failed")
		later.wantAfter(t, 5*time.Minute, 1, "the rows of a key keep failing")

		slog.SetDefault(slog.New(slog.NewTextHandler(later, &slog.HandlerOptions{Level: slog.LevelError})))
		later.wantAfter(t, 15*time.Minute, 0)
		earlier.wantAfter(t, 0, 0)
	})
}

func TestManyDroppedOutboxesAreReportedOnce(t *testing.T) {
	log := &logLines{}
	options := outbox.Options{Logger: slog.New(slog.NewTextHandler(log, nil))}
	outbox.Dropped.Store(0)

	l := newLedger(t, newTable(), outbox.Config{})
	open := func() openLedger { return assert.Value(outbox.Open(l.write, l.table, keyK, options)) }
	drop := func(n int64) {
		want := outbox.Dropped.Load() + n
		for range n {
			twin := *open() // It can stop the sweeper, but does not keep the original alive.
			t.Cleanup(func() { _ = twin.Close(endedContext()) })
		}
		collectUntil(t, func() bool { return outbox.Dropped.Load() >= want })
	}

	for range 40 {
		assert.Must(t, open().Close(t.Context()))
	}
	drop(19)
	log.wantAfter(t, 0, 0)

	drop(30)
	collectUntil(t, func() bool {
		log.mu.Lock()
		defer log.mu.Unlock()

		return len(log.lines) > 0
	})
	log.wantAfter(t, 0, 1, "dropped without Close")
	assert.Equal(t, outbox.Dropped.Load(), 19+30)
}

// collectUntil runs the garbage collector until done is true. Cleanups do not run in virtual time.
func collectUntil(t *testing.T, done func() bool) {
	t.Helper()
	for ctx := forAMinute(t); !done(); time.Sleep(time.Millisecond) {
		assert.Must(t, ctx.Err())
		runtime.GC()
	}
}
