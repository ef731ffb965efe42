package outbox_test

import (
	"testing"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

// laterError is a refusal that asks for a pause.
type laterError time.Duration

func (laterError) Error() string               { return "come back later" }
func (e laterError) RetryAfter() time.Duration { return time.Duration(e) }

const fiveSeconds = laterError(5 * time.Second)

func withThrottledRows() *table {
	table := newTable()
	table.rowFault = func(Entry) error { return fiveSeconds }
	return table
}

// incomparableTable is a table that cannot be the key of a map.
type incomparableTable struct {
	*table
	_ []string
}

// L35: a call leaves out a row until its pause has passed.
func TestL35ACallLeavesOutPausedRows(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		config outbox.Config
		wrap   func(*table) outbox.Table[Receipt]
	}{
		"by default":            {outbox.Config{}, func(t *table) outbox.Table[Receipt] { return t }},
		"with a window":         {outbox.Config{Window: 100}, func(t *table) outbox.Table[Receipt] { return t }},
		"with small requests":   {outbox.Config{MaxRequest: 3}, func(t *table) outbox.Table[Receipt] { return t }},
		"an incomparable table": {outbox.Config{}, func(t *table) outbox.Table[Receipt] { return incomparableTable{table: t} }},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			table := withThrottledRows()
			l := newLedger(t, tt.wrap(table), tt.config)
			for _, payment := range payments(0, 50) {
				l.mustCall(payment)
			}
			assert.Equal(t, table.rowWrites, 50)

			table.rowFault = nil
			time.Sleep(time.Duration(fiveSeconds) - time.Nanosecond)
			outcomes := l.mustCall(payments(49, 51)...)
			assert.Equal(t, outcomes[0].Status, projected.Committed)
			assert.ErrorIs(t, outcomes[0].Err, fiveSeconds)
			assert.Equal(t, outcomes[1].Status, projected.Projected)
			assert.Equal(t, table.rowWrites, 51)

			time.Sleep(time.Nanosecond)
			l.mustCall(payments(51, 52)...)
			assert.Equal(t, table.rowWrites, 102)
			assert.Equal(t, len(table.rows), 52)
			assert.Equal(t, l.record().Pending(), false)
		})
	}
}

func TestARowThatAsksForNoPauseIsSentWithEachBatch(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := withThrottledRows()
		l := newLedger(t, table, outbox.Config{})
		l.mustCall(payments(0, 1)...)

		table.rowFault = down
		l.mustCall(payments(1, 2)...)
		l.mustCall(payments(2, 3)...)
		assert.Equal(t, table.rowWrites, 1+1+2)

		table.rowFault = nil
		assert.Equal(t, len(l.resume()), 0)
		assert.Equal(t, len(table.rows), 3)
	})
}

func TestAFullOutboxOfPausedRowsSendsNone(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := withThrottledRows()
		config := outbox.Config{MaxRows: 10}
		filler := newLedger(t, table, config)
		filler.mustCall(payments(0, 10)...)

		// Another process learns of the pause when it first tries to make room.
		other := newLedger(t, table, config)
		for _, l := range []ledger{filler, other, other} {
			_, err := l.call(payments(10, 11)...)
			assert.ErrorIs(t, err, outbox.ErrFull)
			assert.Equal(t, failure.After(err), time.Duration(fiveSeconds))
			assert.Equal(t, failure.IsNotWritten(err), true)
		}
		assert.Equal(t, table.rowWrites, 20)

		table.rowFault = nil
		time.Sleep(time.Duration(fiveSeconds))
		assert.Equal(t, other.mustCall(payments(10, 11)...)[0].Status, projected.Projected)
		assert.Equal(t, len(table.rows), 11)
	})
}

func TestAFullOutboxWaitsForNoPauseOnceItHasRoom(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		table := withThrottledRows()
		l := newLedger(t, table, outbox.Config{MaxRows: 10})
		l.mustCall(payments(0, 1)...)
		time.Sleep(4 * time.Second)
		l.mustCall(payments(1, 10)...)

		_, err := l.call(payments(10, 11)...)
		assert.ErrorIs(t, err, fiveSeconds)
		assert.Equal(t, failure.After(err), time.Second)

		// Only the first row is due, and it makes room for one. Had the call waited for the others, it would have sent them.
		table.rowFault = nil
		time.Sleep(time.Second)
		assert.Equal(t, l.mustCall(payments(10, 11)...)[0].Status, projected.Projected)
		assert.Equal(t, len(table.rows), 2)

		// Two more fit only after the pause, so the call fails at once.
		_, err = l.call(payments(11, 13)...)
		assert.ErrorIs(t, err, outbox.ErrFull)
		assert.Equal(t, len(table.rows), 2)
	})
}
