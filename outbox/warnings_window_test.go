package outbox_test

import (
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func TestAWriterWithoutTheWindowIsReportedOnce(t *testing.T) {
	withLog(t, func(t *testing.T, log *logLines) {
		table := newTable()
		with := newLedger(t, table, outbox.Config{Window: 5})
		smaller := newLedger(t, table, outbox.Config{Window: 1})
		without := newLedger(t, table, outbox.Config{})

		with.mustCall(Payment{ID: "a"})
		smaller.mustCall(Payment{ID: "b"})
		assert.Value(with.write.Fold.Write(table, t.Context(), "k", with.record(), with.record()))
		with.mustCall(Payment{ID: "c"})
		log.wantAfter(t, 0, 0)

		for n := range 3 {
			without.mustCall(payments(n, n+1)...)
			with.mustCall(payments(n+10, n+11)...)
		}
		log.wantAfter(t, 0, 1, "without a Window", "stop any writers", "key=k")
	})
}

func TestAnOpeningBalanceIsNoMissingWindow(t *testing.T) {
	withLog(t, func(t *testing.T, log *logLines) {
		for _, table := range []outbox.Table[Receipt]{newTable(), outbox.InMemory[Receipt]()} {
			l := newLedger(t, table, outbox.Config{Window: 5})
			opening := l.record()
			opening.State.Cents = 100
			assert.Value(l.write.Fold.Write(table, t.Context(), "k", l.record(), opening))

			l.mustCall(payIn)
			log.wantAfter(t, 0, 0)
		}
	})
}

func TestAFirstWriteWithWaitingRowsNeedsItsWindow(t *testing.T) {
	withLog(t, func(t *testing.T, log *logLines) {
		_, table := downLedger(t)
		newLedger(t, table, outbox.Config{Window: 5}).mustCall(payIn)

		log.wantAfter(t, 0, 1, "without a Window")
	})
}
