package outbox_test

import (
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// A wrapper may keep what Fold.Write returns, and step that instead of a new read.
func TestARecordThatOneWriteReturnsKnowsTheInputsOfEarlierWrites(t *testing.T) {
	l, _ := newTxLedger(t, outbox.Config{})
	all := payments(0, 4)
	record := assert.Value(l.write.Fold.ReadFor(l.table, t.Context(), "k", []string{all[0].ID}))

	for n := 1; n < len(all); n++ {
		next, _, _ := l.write.Fold.Step(record, all[n])
		record = assert.Value(l.write.Fold.Write(l.table, t.Context(), "k", record, next))
		assert.Equal(t, record.Pending(), false)

		for i, payment := range all {
			_, result, changed := l.write.Fold.Step(record, payment)
			assert.Equal(t, result.Duplicate, i <= n)
			assert.Equal(t, changed, i > n)
		}
	}
}
