package outbox_test

import (
	"context"
	"errors"
	"log/slog"
	syncatomic "sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

type openLedger = *outbox.Outbox[Account, Payment, Receipt]

func keyK[I any](I) string { return "k" }

// open returns an outbox of l that is closed with the test.
func (l ledger) open(options outbox.Options) openLedger {
	return outboxtest.Open(l.t, l.write, l.table, keyK, options)
}

func TestOpenSweepsAndLogs(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var rowsDown, swapsDown syncatomic.Bool
		table := newTable()
		table.rowFault = func(Entry) error { return errorIf(rowsDown.Load()) }
		table.swapFault = func() error { return errorIf(swapsDown.Load()) }

		log := &logLines{}
		o := newLedger(t, table, outbox.Config{}).open(outbox.Options{Logger: slog.New(slog.NewTextHandler(log, nil))})

		rowsDown.Store(true)
		assert.Equal(t, assert.Value(o.Submit(t.Context(), Payment{ID: "a"})).Status, projected.Committed)
		log.wantAfter(t, 5*time.Minute, 1, "the rows of a key keep failing")
		assert.NoError(t, o.Live())

		rowsDown.Store(false)
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		assert.Equal(t, assert.Value(o.Await(ctx, "k", "a")), projected.Projected)

		swapsDown.Store(true)
		assert.ErrorIs(t, assert.Err(o.Submit(t.Context(), Payment{ID: "b"})), errDown)
		log.wantAfter(t, time.Second, 1, "batch failed", "key=k", errDown.Error())
	})
}

func TestBadInputsDoNotBuryOtherFailures(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := newTable()
		table.swapFault = func() error { return errDown }

		log := &logLines{}
		o := newLedger(t, table, outbox.Config{}).open(outbox.Options{Logger: slog.New(slog.NewTextHandler(log, nil))})

		for range 2 {
			o.SubmitAll(t.Context(), make([]Payment, 50))
			log.wantAfter(t, time.Second, 1, "batch failed", "ID is empty")

			assert.ErrorIs(t, assert.Err(o.Submit(t.Context(), Payment{ID: "a"})), errDown)
			log.wantAfter(t, time.Minute, 1, "batch failed", errDown.Error())
		}
	})
}

func errorIf(isDown bool) error {
	if isDown {
		return errDown
	}
	return nil
}

func TestOpenPassesContextValuesOnlyOnRequest(t *testing.T) {
	t.Parallel()
	type tenantKey struct{}
	firstCaller := func(callers []context.Context) context.Context { return callers[0] }

	for want, lanes := range map[string]ferry.Config{"": {}, "ann": {Values: firstCaller}} {
		for _, table := range []outbox.Table[Receipt]{newTable(), outbox.InMemory[Receipt]()} {
			tenant := "not loaded"
			l := newLedger(t, table, outbox.Config{})
			l.write = outbox.StartFrom(l.write, func(ctx context.Context, _ string) (Account, error) {
				tenant, _ = ctx.Value(tenantKey{}).(string)
				return Account{}, nil
			})

			ctx := context.WithValue(t.Context(), tenantKey{}, "ann")
			assert.Value(l.open(outbox.Options{Lanes: lanes}).Submit(ctx, Payment{ID: "a"}))
			assert.Equal(t, tenant, want)
		}
	}
}

// hangingEngine counts its reads, which hang for every key but "quick".
type hangingEngine struct {
	*storingEngine
	hanging syncatomic.Int64
}

func (e *hangingEngine) Read(ctx context.Context, key string) (durable.StoredRecord, error) {
	if key == "quick" {
		return e.storingEngine.Read(ctx, key)
	}

	e.hanging.Add(1)
	<-ctx.Done()
	return durable.StoredRecord{}, ctx.Err()
}

func TestOnlyABundledStoreGetsTheLanesOfAService(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		wrapped              bool
		maxInFlight          int
		atOnce, afterASecond int64
	}{
		"bundled":             {atOnce: 256, afterASecond: 300},
		"bundled and limited": {maxInFlight: 10, atOnce: 10, afterASecond: 10},
		"another table":       {wrapped: true, atOnce: 64, afterASecond: 64},
	}

	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			engine := &hangingEngine{storingEngine: newStoringEngine()}
			l := newLedger(t, outbox.OnEngine[Receipt](engine), outbox.Config{})
			if test.wrapped {
				l.table = struct{ outbox.Table[Receipt] }{l.table}
			}

			o := outboxtest.Open(t, l.write, l.table, Payment.Ident, outbox.Options{Lanes: ferry.Config{MaxInFlight: test.maxInFlight}})
			assert.Value(o.Submit(t.Context(), Payment{ID: "quick"}))
			go o.SubmitAll(t.Context(), payments(0, 300))

			time.Sleep(time.Millisecond)
			assert.Equal(t, engine.hanging.Load(), test.atOnce)
			time.Sleep(time.Second)
			assert.Equal(t, engine.hanging.Load(), test.afterASecond)
		})
	}
}

func TestAnOpenOutbox_AnEmptyKeyOrIDFailsAlone(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		l := newLedger(t, newTable(), outbox.Config{})
		keys := []string{"k", ""}
		keyOf := func(p Payment) string { return keys[p.Call] }
		o := outboxtest.Open(t, l.write, l.table, keyOf, outbox.Options{Lanes: ferry.Config{Linger: arrange.Linger}})

		_, errs := o.SubmitAll(t.Context(), []Payment{{ID: "a"}, {}, {}, {ID: "b"}, {ID: "c", Call: 1}, {ID: "d", Call: 1}})
		assert.NoError(t, errors.Join(errs[0], errs[3]))
		for i, cause := range map[int]string{1: "ID is empty", 2: "ID is empty", 4: "key is empty", 5: "key is empty"} {
			assert.Equal(t, failure.IsBadInput(errs[i]), true)
			assert.ErrorContains(t, errs[i], cause)
		}

		_, errs = o.SubmitInOrder(t.Context(), []Payment{{ID: "e"}, {}, {ID: "f"}})
		assert.NoError(t, errs[0])
		assert.Equal(t, failure.IsBadInput(errs[1]), true)
		assert.ErrorIs(t, errs[2], ferry.ErrSkipped)

		assert.Equal(t, assert.Value(o.State(t.Context(), "k")).Entries, 3)
		assert.Equal(t, assert.Value(o.State(t.Context(), "")).Entries, 0)

		_, err := l.write.Provide(l.table).Call(t.Context(), "", []Payment{{ID: "g"}})
		assert.NoError(t, err) // The parts take the empty key.
	})
}

func TestAnInputWhoseIDPanicsFailsAlone(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		write := outbox.New(func(p Payment) string { return p.ID[:1] }, outboxtest.Book, outbox.Config{})
		o := outboxtest.Open(t, write, newTable(), keyK, outbox.Options{Lanes: ferry.Config{Linger: arrange.Linger}})

		_, errs := o.SubmitAll(t.Context(), []Payment{{ID: "a"}, {}, {ID: "b"}})
		assert.NoError(t, errors.Join(errs[0], errs[2]))
		assert.Equal(t, failure.IsPermanent(errs[1]) && failure.IsNotWritten(errs[1]), true)
	})
}

func TestOpenOnATableOfYourOwn(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) { outboxtest.Opened(t, newTable()) })
}
