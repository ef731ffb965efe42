package outbox_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func TestACallWithSeveralInputsBlamesNone(t *testing.T) {
	t.Parallel()
	l := newLedger(t, newTable(), outbox.Config{MaxRows: 200})

	_, err := l.call(payments(0, 300)...)
	assert.ErrorIs(t, err, backends.ErrTooLarge)
	assert.Equal(t, failure.IsBadInput(err), false)
	l.mustCall(payments(0, 150)...)
	l.mustCall(payments(150, 300)...)

	booked, bad := payments(0, 1)[0], Payment{ID: "caf\xe9"}
	_, err = l.call(booked, bad)
	assert.ErrorIs(t, err, backends.ErrInvalid)
	assert.Equal(t, failure.IsBadInput(err), false)
	assert.Equal(t, failure.IsBadInput(assert.Err(l.call(bad))), true)
}

// fillRecord books payments until the store refuses one, and returns that error.
func fillRecord(l ledger) (err error) {
	for n := 1; err == nil && n < 100; n++ {
		_, err = l.call(payments(n, n+1)...)
	}
	return err
}

func TestAFullWindowIsTheOperatorsProblem(t *testing.T) {
	for _, config := range append(throughConfigs(), outbox.Config{}) {
		withLog(t, func(t *testing.T, log *logLines) {
			config.Window = 1000
			config.MaxBytes = 5000
			l, tx := newTxLedger(t, config)
			tx.maxRecord = 2000

			for range 3 {
				err := fillRecord(l)
				assert.ErrorIs(t, err, backends.ErrTooLarge)
				assert.Equal(t, failure.IsBadInput(err), false)
				assert.Equal(t, failure.IsPermanent(err) && failure.IsNotWritten(err), true)
			}
			log.wantAfter(t, time.Minute, 1, "level=WARN", "too full", "key=k", "failed_commits=1\n")

			aboveMaxBytes := Payment{ID: strings.Repeat("x", 3000)}
			assert.Equal(t, failure.IsBadInput(assert.Err(l.call(aboveMaxBytes))), true)
			log.wantAfter(t, 0, 0)

			assert.ErrorIs(t, fillRecord(l), backends.ErrTooLarge)
			log.wantAfter(t, time.Minute, 1, "failed_commits=3\n")

			config.Window = 5
			newLedger(t, l.table, config).mustCall(payments(500, 501)...)
		})
	}
}

func TestAGrownStateIsTheOperatorsProblem(t *testing.T) {
	grow := func(state string, p Payment) (string, Receipt, error) {
		return state + strings.Repeat("x", int(p.Cents)), Receipt{}, nil
	}
	write := outbox.New(func(p Payment) string { return p.ID }, grow, outbox.Config{})

	withLog(t, func(t *testing.T, log *logLines) {
		table := newTable()
		table.maxRecord = 2000
		call := func(batch ...Payment) error { return assert.Err(write.Provide(table).Call(t.Context(), "k", batch)) }

		assert.Equal(t, failure.IsBadInput(call(Payment{ID: "alone too large", Cents: 2000})), true)
		assert.Must(t, call(Payment{ID: "a", Cents: 1000}))
		assert.Equal(t, failure.IsBadInput(call(Payment{ID: "far too large", Cents: 20_000})), true)

		// These fit in parts.
		assert.NoError(t, errors.Join(call(payments(0, 5)...), call(payments(5, 10)...)))
		assert.ErrorIs(t, call(payments(10, 30)...), backends.ErrTooLarge)
		log.wantAfter(t, 0, 0)

		err := call(Payment{ID: "secret", Cents: 1000})
		assert.ErrorIs(t, err, backends.ErrTooLarge)
		assert.Equal(t, failure.IsBadInput(err), false)
		assert.NotContains(t, fmt.Sprint(log.lines), "secret")
		log.wantAfter(t, 0, 1, "too full")
	})
}
