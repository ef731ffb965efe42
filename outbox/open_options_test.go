package outbox_test

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func TestTheLogAndBothObserversSeeAFailedBatch(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table, log, seen := newTable(), &logLines{}, 0
		table.swapFault = func() error { return errDown }
		observer := ferry.Observer{BatchEnded: func(context.Context, ferry.Batch, error) { seen++ }}
		o := newLedger(t, table, outbox.Config{}).open(outbox.Options{
			Lanes:  ferry.Config{Observer: observer},
			Logger: slog.New(slog.NewTextHandler(log, nil)),
			Instrument: func(parts outbox.Parts) (func() error, error) {
				parts.Observe(observer)
				return nil, nil
			},
		})

		assert.ErrorIs(t, assert.Err(o.Submit(t.Context(), Payment{ID: "a"})), errDown)
		synctest.Wait()
		log.wantAfter(t, 0, 1, "batch failed")
		assert.Equal(t, seen, 2)
	})
}

func TestStateAndCloseReturnTheirErrors(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l := newLedger(t, newTable(), outbox.Config{})
		write := outbox.StartFrom(l.write, func(ctx context.Context, _ string) (Account, error) {
			<-ctx.Done()
			return Account{}, ctx.Err()
		})
		o := assert.Value(outbox.Open(write, l.table, keyK, outbox.Options{Logger: slog.New(slog.DiscardHandler)}))
		assert.ErrorIs(t, assert.Err(o.State(endedContext(), "k")), context.Canceled)

		go o.Submit(t.Context(), Payment{ID: "a"})
		synctest.Wait()
		assert.ErrorIs(t, o.Close(endedContext()), context.Canceled)
	})
}

func TestTheSweeperGetsTheLoggerAndTheGrace(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		log := &logLines{}
		options := outbox.Options{Lanes: ferry.Config{CancelGrace: time.Hour}, Logger: slog.New(slog.NewTextHandler(log, nil))}
		o := newLedger(t, deafListing{newTable(), time.Hour}, outbox.Config{}).open(options)

		log.wantAfter(t, 5*time.Minute, 1, "listing")
		assert.NoError(t, o.Close(endedContext()))
	})
}
