package postgres_test

import (
	"log/slog"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
)

type (
	paymentPipeline = outbox.Pipeline[outboxtest.Account, outboxtest.Payment, outboxtest.Receipt]
	paymentOutbox   = outbox.Outbox[outboxtest.Account, outboxtest.Payment, outboxtest.Receipt]
)

func paymentsWith(config outbox.Config) paymentPipeline {
	return outbox.New(outboxtest.Payment.Ident, outboxtest.Book, config)
}

// receiptsOf opens a store of receipts in db.
type receiptsOf func(db *postgres.DB) *receiptStore

// receiptStores has a store of DB.Kind and one of OpenTable. They can share a schema.
var receiptStores = map[string]receiptsOf{
	"kind":  newReceipts,
	"table": func(db *postgres.DB) *receiptStore { return receiptsInTable(db, "receipt") },
}

// onEachStore makes t parallel, and runs a subtest for each of receiptStores.
func onEachStore(t *testing.T, test func(t *testing.T, storeOf receiptsOf)) {
	t.Parallel()
	for name, storeOf := range receiptStores {
		t.Run(name, func(t *testing.T) { test(t, storeOf) })
	}
}

// inNewSchema returns a schema in which each store has its own pool of four connections, as if it were a process.
func (storeOf receiptsOf) inNewSchema(t *testing.T) schema[*receiptStore] {
	return schema[*receiptStore]{of: storeOf, config: newSchema(t), server: server, set: func(c *pgxpool.Config) { c.MaxConns = 4 }}
}

// openOutbox opens an outbox until the end of t. It has the default options, but logs to t.
func openOutbox[S, I, Row any](
	t *testing.T, write outbox.Pipeline[S, I, Row], store *outbox.Store[Row], key func(I) string,
) *outbox.Outbox[S, I, Row] {
	t.Helper()
	return outboxtest.Open(t, write, store, key, outbox.Options{Logger: slog.New(slog.NewTextHandler(t.Output(), nil))})
}

// openPayments opens an outbox with an empty Config.
func openPayments(t *testing.T, store *receiptStore) *paymentOutbox {
	t.Helper()
	return openOutbox(t, paymentsWith(outbox.Config{}), store, keyOfPayment)
}

// payCents pays one cent to the key "0" for each ID, one batch after another. It returns the balance in the last receipt.
func payCents(t *testing.T, payments *paymentOutbox, ids ...string) (balance int) {
	t.Helper()
	for _, id := range ids {
		outcome, err := payments.Submit(t.Context(), outboxtest.Payment{ID: id, Cents: 1})
		assert.Must(t, err)
		assert.Equal(t, outcome.Status, projected.Projected)
		balance = outcome.Result.Row.After.Cents
	}
	return balance
}
