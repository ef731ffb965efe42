package outbox_test

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// load submits payments to one key from each of some processes, which also sweep. A client starts every gap, and
// retries until its payment is committed. load returns a minute after the last commit.
func load(l ledger, processes int, batch []Payment, gap time.Duration) {
	ctx, stop := context.WithCancel(l.t.Context())
	var sweepers, clients sync.WaitGroup
	defer sweepers.Wait()
	defer stop()

	lanes := make([]*ferry.Ferry[string, Payment, Outcome], processes)
	for i := range lanes {
		lanes[i] = ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(Payment) string { return "k" }, l.write.Provide(l.table).Call)
		defer lanes[i].Close(ctx)
		sweepers.Go(func() { _ = outbox.NewSweeper(l.write, l.table).Run(ctx) })
	}

	for n, payment := range batch {
		clients.Go(func() {
			_, err := schedule.Retry(ctx, schedule.Spaced(time.Second), func(ctx context.Context) (Outcome, error) {
				return lanes[n%processes].Submit(ctx, payment)
			})
			assert.NoError(l.t, err)
		})
		time.Sleep(gap)
	}
	clients.Wait()
	time.Sleep(time.Minute)
}

func TestThrottledRowsAreSeldomWrittenTwice(t *testing.T) {
	t.Parallel()
	const entries = 1000
	for _, gap := range []time.Duration{0, time.Millisecond, 20 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(1, 2))
			table := newTable()
			table.latency = 8 * time.Millisecond
			table.rowFault = func(Entry) error {
				if random.IntN(9) == 0 {
					return errThrottled
				}
				return nil
			}
			l := newLedger(t, table, outbox.Config{})
			load(l, 1, payments(0, entries), gap)

			t.Logf("a payment every %v: %d row writes", gap, table.rowWrites)
			if table.rowWrites > entries*1.2 {
				t.Errorf("got %d row writes for %d entries, want at most 1.2 each", table.rowWrites, entries)
			}
			assert.Equal(t, len(table.rows), entries)
			assert.Equal(t, l.record().Pending(), false)
		})
	}
}

// perSecond returns a fault that lets so many rows through in each second.
func perSecond(capacity int) func(Entry) error {
	written := map[int64]int{}
	return func(Entry) error {
		if written[time.Now().Unix()] == capacity {
			return errThrottled
		}
		written[time.Now().Unix()]++
		return nil
	}
}

func TestABacklogDrainsOnATableOfLimitedCapacity(t *testing.T) {
	t.Parallel()
	const entries = 600
	for _, processes := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			table := newTable()
			table.latency = 8 * time.Millisecond
			table.rowFault = perSecond(100)
			l := newLedger(t, table, outbox.Config{MaxRows: 300})
			load(l, processes, payments(0, entries), time.Millisecond)

			t.Logf("%d processes: %d row writes", processes, table.rowWrites)
			assert.Equal(t, len(table.rows), entries)
			assert.Equal(t, l.record().State.Entries, entries)
			assert.Equal(t, l.record().Pending(), false)
		})
	}
}

// The rows use up the quota just before the record is written.
func TestABacklogDrainsIfRowsAndRecordsShareAQuota(t *testing.T) {
	t.Parallel()
	for _, entries := range []int{100, 101, 250} {
		synctest.Test(t, func(t *testing.T) {
			table := newTable()
			table.rowFault = down
			l := newLedger(t, table, outbox.Config{})
			l.mustCall(payments(0, entries)...)

			quota := perSecond(100)
			table.rowFault = quota
			table.swapFault = func() error { return quota(Entry{}) }
			for range 3 {
				l.resume()
				time.Sleep(2 * time.Second)
			}
			assert.Equal(t, len(table.rows), entries)
			assert.Equal(t, l.record().Pending(), false)
		})
	}
}

func TestAnOutageCostsOneRequestPerProjection(t *testing.T) {
	t.Parallel()
	table := newTable()
	table.rowFault = down
	l := newLedger(t, table, outbox.Config{MaxRequest: 10})

	outcomes := l.mustCall(payments(0, 95)...)
	assert.Equal(t, outcomes[94].Status, projected.Committed)
	assert.ErrorIs(t, outcomes[94].Err, errDown)
	assert.Equal(t, table.rowWrites, 10)
	assert.Equal(t, table.swaps, 1)
}

func TestAProjectionThatRunsOutOfTimeKeepsItsProgress(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		table := newTable()
		table.rowFault = down
		l := newLedger(t, table, outbox.Config{MaxRequest: 1})
		l.mustCall(payments(0, 100)...)

		table.rowFault, table.rowWrites, table.latency = nil, 0, 100*time.Millisecond
		for range 20 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_, err := l.write.Provide(table).Resume(ctx, "k")
			cancel()
			assert.Must(t, err)
		}
		assert.Equal(t, l.record().Pending(), false)
		assert.Equal(t, table.rowWrites, 100)
	})
}

// atomic is a table whose Insert writes all rows or none.
type atomic struct {
	*table
	bad string
}

func (a atomic) Insert(ctx context.Context, key string, entries []Entry) []error {
	if slices.ContainsFunc(entries, func(e Entry) bool { return e.ID == a.bad }) {
		return slices.Repeat([]error{backends.ErrInvalid}, len(entries))
	}
	return a.table.Insert(ctx, key, entries)
}

func TestABadRowWaitsAloneWithItsCause(t *testing.T) {
	t.Parallel()
	const bad = "id-0000"
	oneByOne := newTable()
	oneByOne.rowFault = func(e Entry) error {
		if e.ID == bad {
			return backends.ErrInvalid
		}
		return nil
	}

	for _, maxRequest := range []int{1, 5} {
		for _, table := range []outbox.Table[Receipt]{oneByOne, atomic{newTable(), bad}} {
			l := newLedger(t, table, outbox.Config{MaxRequest: maxRequest})
			outcomes := slices.Concat(l.mustCall(payments(0, 7)...), l.mustCall(payments(7, 9)...))

			assert.Equal(t, outcomes[0].Status, projected.Committed)
			assert.ErrorIs(t, outcomes[0].Err, backends.ErrInvalid)
			for _, outcome := range outcomes[1:] {
				assert.Equal(t, outcome.Status, projected.Projected)
			}
			left := l.resume()
			assert.EqualSlices(t, slices.Collect(maps.Keys(left)), []string{bad})
			assert.ErrorIs(t, left[bad], backends.ErrInvalid)
		}
	}
}

func TestAFailedSwapDoesNotHideTheCauseOfARow(t *testing.T) {
	t.Parallel()
	table := newTable()
	table.rowFault = down
	l := newLedger(t, table, outbox.Config{})
	l.mustCall(payments(0, 2)...)
	stale := l.record()
	l.mustCall(payments(2, 3)...)

	table.rowFault = func(e Entry) error { return map[string]error{"id-0001": errThrottled}[e.ID] }
	left, err := l.write.Project(table, t.Context(), "k", stale)
	assert.Must(t, err)
	assert.Equal(t, len(left), 1)
	assert.ErrorIs(t, left["id-0001"], errThrottled)

	table.rowFault = nil
	_, err = l.write.Project(table, t.Context(), "k", stale)
	assert.Equal(t, failure.IsConflict(err) && !failure.IsNotWritten(err), true)
	assert.Equal(t, l.record().Pending(), true)
}

// silent is a table whose Insert returns nil for a success.
type silent struct{ *table }

func (silent) Insert(context.Context, string, []Entry) []error { return nil }

func TestTooFewErrorsLoseNoRow(t *testing.T) {
	t.Parallel()
	l := newLedger(t, silent{newTable()}, outbox.Config{})

	_, counted := errors.AsType[*projected.CountError](l.mustCall(payments(0, 1)...)[0].Err)
	assert.Equal(t, counted, true)
	assert.Equal(t, l.record().Pending(), true)
}
