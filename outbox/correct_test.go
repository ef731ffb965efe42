package outbox_test

import (
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/outboxtest"
	"github.com/goferry/goferry/outbox"
)

func TestCorrections_StatesOnEverySortOfTable(t *testing.T) {
	t.Parallel()
	tx := &txTable{table: newTable(), existsErr: errUnique}
	tests := map[string]outbox.Table[Receipt]{
		"bundled": outbox.InMemory[Receipt](),
		"wrapped": struct{ outbox.Table[Receipt] }{outbox.InMemory[Receipt]()},
		"own":     newTable(),
		"atomic":  outbox.Atomic(tx, tx.commit),
	}
	for name, table := range tests {
		t.Run(name, func(t *testing.T) { outboxtest.States(t, table) })
	}
}

func TestCorrections_KeepTheWaitingRows(t *testing.T) {
	t.Parallel()
	table := newTable()
	table.rowFault = down
	l := newLedger(t, table, outbox.Config{Retry: noRetries})
	l.mustCall(payments(0, 2)...)

	read := l.record()
	next := read
	next.State.Cents = 70
	assert.Value(l.write.Fold.Write(table, t.Context(), "k", read, next))
	assert.Equal(t, table.pending["k"], true)

	table.rowFault = nil
	l.resume()
	assert.Equal(t, len(table.rows), 2)
	assert.Equal(t, l.record().State.Cents, 70)
}
