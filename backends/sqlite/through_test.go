package sqlite_test

import (
	"context"
	"database/sql"
	"os/exec"
	"testing"

	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/sim"
)

type receiptTable = outbox.Table[outboxtest.Receipt]

func newReceipts(db *sqlite.DB) *outbox.Store[outboxtest.Receipt] {
	return outbox.OnEngine[outboxtest.Receipt](db.Kind("test"))
}

func TestOneWriteKit(t *testing.T) {
	t.Parallel()
	slow(t)
	kit := outboxtest.ThroughKit(func(t *testing.T) *outbox.Store[outboxtest.Receipt] {
		return newReceipts(open(t, newFile(t), sqlite.Config{}))
	})
	kit.Histories = 20
	kit.Child = sim.Child[receiptTable]{
		Start: func(t *testing.T, dir string) *exec.Cmd { return child(t, "write through", fileIn(dir)) },
		Open:  func(t *testing.T, dir string) receiptTable { return newReceipts(open(t, fileIn(dir), sqlite.Config{})) },
	}
	kit.Test(t)
}

func childOneWrite(ctx context.Context, args []string) error {
	db, err := sqlite.Open(ctx, args[0], sqlite.Config{})
	if err != nil {
		return err
	}
	return outboxtest.WriteForever(db.Kind("test"))
}

func TestOneWriteSimulation(t *testing.T) {
	t.Parallel()
	slow(t)
	outboxtest.SimulateMixed(t, 20, open(t, newFile(t), sqlite.Config{}).Kind("test"))
}

// RAISE(FAIL) keeps what its statement has written, and RAISE(ROLLBACK) ends the transaction.
func TestAllOrNothing_WithATriggerOnTheRows(t *testing.T) {
	t.Parallel()
	for _, action := range []string{"ABORT", "FAIL", "ROLLBACK"} {
		t.Run(action, func(t *testing.T) {
			t.Parallel()
			path := newFile(t)
			engine := open(t, path, sqlite.Config{}).Kind("test")
			other, err := sql.Open("sqlite", path+"?_pragma=busy_timeout(60000)")
			assert.Must(t, err)
			defer other.Close()

			run := func(query string) { assert.Must(t, assert.Err(other.Exec(query))) }
			obstruct := func() (repair func()) {
				run(`CREATE TRIGGER reject AFTER INSERT ON row WHEN NEW.id = 'bad' BEGIN SELECT RAISE(` + action + `, 'no'); END`)
				return func() { run(`DROP TRIGGER reject`) }
			}
			outboxtest.FallsBack(t, engine, "bad", obstruct)

			obstruct()
			outboxtest.AllOrNothing(t, engine, outboxtest.StoredRows("bad")[0])
		})
	}
}

func TestOneWriteCostsOneTransaction(t *testing.T) {
	t.Parallel()
	db := open(t, newFile(t), sqlite.Config{})

	for _, id := range []string{"a", "b"} {
		before := db.Stats()
		outcomes, err := outboxtest.Pay(t.Context(), newReceipts(db), outbox.Config{}, "k", id)
		assert.Must(t, err)
		assert.Equal(t, outcomes[0].Status, projected.Projected)
		assert.Equal(t, db.Stats().Transactions-before.Transactions, 1)
		assert.Equal(t, db.Stats().Statements-before.Statements, 2)
	}

	record, err := db.Kind("test").Read(t.Context(), "k")
	assert.Must(t, err)
	assert.Equal(t, string(record.Body), `{"version":2,"state":{"Entries":2,"Cents":0}}`)
}
