package outbox_test

import (
	"context"
	"iter"
	syncatomic "sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// A test in a bubble fails if it leaves a goroutine.

// instrumented returns options that store the parts of an outbox, and call stop when it ends.
func instrumented(parts *outbox.Parts, stop func() error) outbox.Options {
	return outbox.Options{Instrument: func(given outbox.Parts) (func() error, error) {
		*parts = given
		return stop, nil
	}}
}

func TestAnOpenOutbox_CloseStopsTheLanesAndThenTheSweeper(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := newTable()
		table.latency = time.Second

		var parts outbox.Parts
		stops := 0
		o := newLedger(t, table, outbox.Config{}).open(instrumented(&parts, func() error {
			stops++
			assert.ErrorIs(t, parts.Sweeper.Live(), projected.ErrNotSweeping)
			return nil
		}))
		assert.NoError(t, o.Live())

		go func() { assert.NoError(t, assert.Err(o.Submit(context.Background(), Payment{ID: "a"}))) }()
		synctest.Wait()
		assert.Equal(t, parts.Stats().InFlight, 1)

		time.AfterFunc(3*time.Second, func() { // The batch takes five requests.
			assert.NoError(t, parts.Sweeper.Live())
			assert.NoError(t, o.Live())
		})
		assert.NoError(t, o.Close(t.Context()))
		assert.NoError(t, o.Close(t.Context()))

		assert.Equal(t, stops, 1)
		assert.Equal(t, len(table.rows), 1)
		assert.ErrorIs(t, o.Live(), ferry.ErrClosed)
		assert.ErrorIs(t, assert.Err(o.Submit(t.Context(), Payment{ID: "b"})), ferry.ErrClosed)
	})
}

// deafListing is a table whose listing ignores its context for a time.
type deafListing struct {
	*table
	takes time.Duration
}

func (d deafListing) PendingKeys(context.Context) iter.Seq2[string, error] {
	return func(func(string, error) bool) { time.Sleep(d.takes) }
}

func endedContext() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func TestAnOpenOutbox_CloseWaitsForTheSweeperAfterASignal(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var parts outbox.Parts
		o := newLedger(t, deafListing{newTable(), 900 * time.Millisecond}, outbox.Config{}).open(instrumented(&parts, nil))
		synctest.Wait()

		assert.NoError(t, o.Close(endedContext()))
		assert.ErrorIs(t, parts.Sweeper.Live(), projected.ErrNotSweeping)
	})
}

func TestAHangingSweeperFailsLiveAndClose(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		o := newLedger(t, deafListing{newTable(), time.Hour}, outbox.Config{}).open(outbox.Options{})
		time.Sleep(10 * time.Minute)

		assert.ErrorContains(t, o.Live(), "listing")
		assert.ErrorIs(t, o.Close(endedContext()), context.Canceled)
	})
}

func TestABatchCannotCloseItsOutboxButCanFailLive(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var o openLedger
		l := newLedger(t, newTable(), outbox.Config{})
		l.write = outbox.StartFrom(l.write, func(ctx context.Context, _ string) (Account, error) {
			assert.ErrorIs(t, o.Close(ctx), ferry.ErrReentrant)
			assert.NoError(t, o.Live())

			time.Sleep(time.Hour)
			return Account{}, nil
		})
		o = l.open(outbox.Options{})

		assert.ErrorIs(t, assert.Err(o.Submit(t.Context(), Payment{ID: "a"})), ferry.ErrStillOut)
		time.Sleep(10 * time.Minute)
		assert.ErrorContains(t, o.Live(), "ferry")
	})
}

func TestAnOpenOutbox_AFailedOpenNamesTheCauseAndLeavesNothing(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l := newLedger(t, newTable(), outbox.Config{})
		stops := 0
		failing := func(outbox.Parts) (func() error, error) { return nil, errDown }
		invalid := func(parts outbox.Parts) (func() error, error) {
			parts.Sweeper.Concurrency = -1
			return func() error { stops++; return nil }, nil
		}

		var none outbox.Options
		for cause, err := range map[string]error{
			"write":         assert.Err(outbox.Open(ledger{}.write, l.table, keyK, none)),
			"table is nil":  assert.Err(outbox.Open(l.write, nil, keyK, none)),
			"OnEngine":      assert.Err(outbox.Open(l.write, (*outbox.Store[Receipt])(nil), keyK, none)),
			"InMemory":      assert.Err(outbox.Open(l.write, &outbox.Store[Receipt]{}, keyK, none)),
			"key is nil":    assert.Err(outbox.Open(l.write, l.table, nil, none)),
			"Linger":        assert.Err(outbox.Open(l.write, l.table, keyK, outbox.Options{Lanes: ferry.Config{Linger: -1}})),
			errDown.Error(): assert.Err(outbox.Open(l.write, l.table, keyK, outbox.Options{Instrument: failing})),
			"Concurrency":   assert.Err(outbox.Open(l.write, l.table, keyK, outbox.Options{Instrument: invalid})),
		} {
			assert.ErrorContains(t, err, cause)
		}
		assert.Equal(t, stops, 1)
	})
}

func TestInstrumentReachesTheSweeperBeforeItRuns(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var rounds syncatomic.Int64
		instrument := func(parts outbox.Parts) (func() error, error) {
			assert.Equal(t, parts.Stats().Lanes, 0)
			parts.Sweeper.Every = schedule.Spaced(25 * time.Second)
			parts.Sweeper.OnRound = func(projected.Round, error) { rounds.Add(1) }
			return func() error { return errDown }, nil
		}

		l := newLedger(t, newTable(), outbox.Config{})
		o := assert.Value(outbox.Open(l.write, l.table, keyK, outbox.Options{Instrument: instrument}))
		time.Sleep(time.Minute)

		assert.Equal(t, rounds.Load(), 3)
		assert.ErrorIs(t, o.Close(t.Context()), errDown)
	})
}
