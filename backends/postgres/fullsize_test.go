package postgres_test

import (
	"testing"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/fullsize"
	"github.com/goferry/goferry/outbox"
)

// atFullSize runs test with one process and with three, each time on a new database.
func atFullSize(t *testing.T, test func(t *testing.T, load *fullsize.Run, db *postgres.DB)) {
	t.Parallel()

	loads := map[string]func(*testing.T) *fullsize.Run{"one process": fullsize.OneProcess, "three processes": fullsize.ThreeProcesses}
	for name, newLoad := range loads {
		t.Run(name, func(t *testing.T) {
			db := open(t, newDatabase(t, "UTF8").pool, postgres.Config{})
			test(t, newLoad(t), db)
		})
	}
}

func TestTheExampleOfAnOutboxAtFullSize(t *testing.T) {
	fullsize.WantSource(t, "example_outbox_test.go", "outbox.Options{})")

	atFullSize(t, func(_ *testing.T, load *fullsize.Run, db *postgres.DB) {
		fullsize.Outbox[Wallet, Deposit, Receipt]{
			Write: fullsize.Remote(load, write),
			Table: outbox.OnEngine[Receipt](db.Kind("wallets")),
			Input: func(in fullsize.Input) Deposit { return Deposit{in.ID, fullsize.Key, int64(in.Cents), now()} },
			Row:   func(line fullsize.Line) Receipt { return Receipt{int64(line.Cents), int64(line.Balance), now()} },
			State: func(last fullsize.Line) Wallet { return Wallet{int64(last.Balance)} },

			RejectsOverdrafts: true,
		}.Test(load)
	})
}

func TestTheExampleOfATableAtFullSize(t *testing.T) {
	fullsize.WantSource(t, "example_table_test.go", "outbox.Options{})")

	atFullSize(t, func(t *testing.T, load *fullsize.Run, db *postgres.DB) {
		run(t, db.Pool(), inventorySchema)
		assert.Value(db.Pool().Exec(t.Context(), "INSERT INTO product VALUES ($1, '')", fullsize.Key))

		movements := postgres.Table{Name: "movement", Key: "sku", ID: "id"}
		engine := assert.Value(postgres.OpenTable[Movement](t.Context(), db, "stock", movements))

		fullsize.Outbox[Stock, StockChange, Movement]{
			Write: fullsize.Remote(load, inventory),
			Table: outbox.OnEngine[Movement](engine),
			Input: func(in fullsize.Input) StockChange { return StockChange{fullsize.Key, in.ID, now(), in.Cents} },
			Row:   func(line fullsize.Line) Movement { return Movement{now(), line.Cents, line.Balance} },
			State: func(last fullsize.Line) Stock { return Stock{last.Balance} },

			RejectsOverdrafts: true,
		}.Test(load)
	})
}
