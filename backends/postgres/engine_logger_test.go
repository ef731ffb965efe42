package postgres_test

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// loggedByOutbox returns what the Logger of an outbox on store gets while use runs. The default logger must get nothing.
func loggedByOutbox(t *testing.T, store *outbox.Store[movement], use func(*outbox.Outbox[int, movement, movement])) string {
	var text bytes.Buffer
	options := outbox.Options{Logger: slog.New(slog.NewTextHandler(&text, nil))}

	assert.Equal(t, "", loggedDuring(func() {
		stock := assert.Value(outbox.Open(movementsWith(outbox.Config{}), store, func(movement) string { return "k" }, options))
		use(stock)
		assert.Must(t, stock.Close(t.Context()))
	}))
	return text.String()
}

func TestTheWarningsOfATableGoToItsOutbox(t *testing.T) {
	s := newStockTable(t, plainMovements+"ALTER TABLE SCHEMA.movement ALTER note SET DEFAULT current_user", nil)
	loggedDuring(func() { s.anotherProcess(nil).leaveWaiting("waiting", 9) })

	logged := loggedByOutbox(t, s.store, func(stock *outbox.Outbox[int, movement, movement]) {
		assert.Value(stock.Submit(t.Context(), movementOf("without a note")))
		assert.ErrorContains(t, assert.Err(stock.Submit(t.Context(), movement{ID: "bad", Warehouse: 9})), "23503")
	})
	assert.Contains(t, logged, "overwrites the default", "a table refuses inputs", waitingRowsWarning)
}

func TestAnOutboxLeavesTheLoggerOfItsStoreAlone(t *testing.T) {
	s := newStockTable(t, plainMovements, nil)
	loggedByOutbox(t, s.store, func(*outbox.Outbox[int, movement, movement]) {})

	logged := loggedDuring(func() { _, _ = s.submit("k", movement{ID: "bad", Warehouse: 9}) })
	wantOneWarning(t, logged, "a table refuses inputs")
}

func TestTheWarningOfASmallPoolGoesToTheOutbox(t *testing.T) {
	s := newStockTable(t, plainMovements, nil)
	twoConns := func(c *pgxpool.Config) { c.MaxConns = 2 }

	bundled := outbox.OnEngine[movement](s.anotherProcess(twoConns).db.Kind("bundled"))
	for _, store := range []*outbox.Store[movement]{bundled, s.anotherProcess(twoConns).store} {
		logged := loggedByOutbox(t, store, func(stock *outbox.Outbox[int, movement, movement]) {
			assert.Value(stock.Submit(t.Context(), movementOf("a")))
		})
		wantOneWarning(t, logged, "the pool is too small")
	}
}
