package storetest

import (
	"context"
	"errors"
	"math/big"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// TxView returns a view for a direct call of a store or an engine. It takes the engine's default type of transaction.
func TxView(name string, write func(ctx context.Context, tx any) error) backends.TxView {
	return backends.TxView{
		Name:  name,
		Write: func(ctx context.Context, args backends.TxArgs) error { return write(ctx, args.Tx) },
	}
}

// TxViews returns the views of a commit that has only one: see [TxView].
func TxViews(name string, write func(ctx context.Context, tx any) error) []backends.TxView {
	return []backends.TxView{TxView(name, write)}
}

// checkedTx returns a view that inserts its rows, and then fails if check does.
func checkedTx[Tx any](check func(ledgerRows) error) projected.LogView[*till[Tx], string, string, LedgerLog] {
	return projected.InTx("rows", func(s *till[Tx], ctx context.Context, tx Tx, key string, rows ledgerRows) error {
		if err := s.show(ctx, tx, key, rows); err != nil {
			return err
		}
		return check(rows)
	})
}

func slowTx[Tx any](t *testing.T, s *till[Tx], _ provided) {
	drainsOneByOne(t, s, pipeline(s, checkedTx[Tx](oneRowOnly)))
	s.wantRows(t, "slow", numbers(0, 6)...)
}

func strictTx[Tx any](t *testing.T, s *till[Tx], _ provided) {
	holdsBack(t, s, pipeline(s, checkedTx[Tx](rejectTwo)))
	s.wantRows(t, "strict", 0, 1, 3, 4, 5)
}

// payment is an entry with nested memory, some of it behind unexported fields.
type payment struct {
	Fields map[string]string
	Amount *big.Int
}

// mutatingTx: a view that masks its rows and fails does not change what the log stores.
func mutatingTx[Tx any](t *testing.T, s *till[Tx], _ provided) {
	type payments = *durable.LogStore[string, int, string, payment]
	store := durable.NewLog[string, int, string, payment](s.tables.Kind("payments"))
	view := projected.InTx("masked", func(_ payments, _ context.Context, _ Tx, _ string, rows []backends.At[string, payment]) error {
		rows[0].Entry.Fields["card"] = "****"
		rows[0].Entry.Amount.SetInt64(1)
		return errors.New("down")
	})
	assert.Must(t, view.Register(store, t.Context()))
	write := projected.OnLogs(func(payment) string { return "id" },
		func(n int, p payment, _ int64) (int, payment, int, bool) { return n + 1, p, 0, true },
		func(backends.At[string, payment]) int { return 0 }, schedule.Stop(), view).Provide(store)
	assert.Must(t, assert.Err(write.Call(t.Context(), "k", []payment{{map[string]string{"card": "4242"}, big.NewInt(500)}})))
	log, err := store.ReadFor(t.Context(), "k", []string{"id"})
	if got, _ := log.Find("id"); err != nil || got.Entry.Fields["card"] != "4242" || got.Entry.Amount.Int64() != 500 {
		t.Errorf("the log has %v, %v, want what was submitted", got.Entry, err)
	}
}
