package sheetstore_test

import (
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
)

func TestTheGuidesLedgerRestartsBelowATitle(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		server := sheetstest.New(sheetstest.Options{TB: t})
		id := server.Create("Ledger")
		service, err := server.Service(t.Context())
		assert.Must(t, err)
		assert.Must(t, serveLedger(t.Context(), service, id, 0, func(*Wallets) {}))

		assert.Must(t, server.Edit(id, func(e *sheetstest.Editor) {
			e.Tab(ledgerSheet).InsertRows(0, 1)
			e.Tab(ledgerSheet).Set(0, 0, "Our deposits")
		}))

		assert.Must(t, serveLedger(t.Context(), service, id, 0, func(wallets *Wallets) {
			assert.Must(t, assert.Err(wallets.Submit(t.Context(), Deposit{"a", "ann", 500, mayMorning})))

			assert.Must(t, server.Edit(id, func(e *sheetstest.Editor) { e.Tab(ledgerSheet).DeleteRows(0, 1) }))
			time.Sleep(3 * time.Minute)
			assert.Equal(t, len(server.Rows(id, ledgerSheet)[1:]), 1)
		}))
	})
}
