package postgres_test

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// Payment is an input.
type Payment struct {
	ID     string
	Amount int
}

func (p Payment) Ident() string { return p.ID }

// Line is what is kept of a payment.
type Line struct{ Amount, Balance int }

// Bank is the store: a log of lines for each account, of which the state is the balance.
type Bank = *durable.LogStore[string, int, string, Line]

const statementTable = `CREATE TABLE IF NOT EXISTS bank_statement (
	account text NOT NULL, line bigint NOT NULL, amount int NOT NULL, balance int NOT NULL, PRIMARY KEY (account, line))`

// statement is a view in a table of the user's own. Each line gets there exactly once, so an INSERT
// is all that it takes. The inserts of all waiting accounts are sent together, with their commits.
var statement = projected.InTx("statement",
	func(_ Bank, _ context.Context, batch *postgres.Batch, account string, lines []backends.At[string, Line]) error {
		for _, line := range lines {
			batch.Queue("INSERT INTO bank_statement VALUES ($1, $2, $3, $4)", account, line.Pos+1, line.Entry.Amount, line.Entry.Balance)
		}
		return nil
	})

// transfer refuses to overdraw an account, and returns what the balance would be.
func transfer(balance int, p Payment, _ int64) (next int, line Line, result int, accepted bool) {
	next = balance + p.Amount
	return next, Line{p.Amount, next}, next, next >= 0
}

// again returns the result for a payment that the log holds already: the balance after it.
func again(at backends.At[string, Line]) int { return at.Entry.Balance }

// banking is the whole pipeline. If the statement lacks no earlier lines, a new one is shown in the
// transaction that commits it.
var banking = projected.OnLogs(Payment.Ident, transfer, again,
	schedule.Exponential(10*time.Millisecond).Jittered().And(schedule.Recurs(5)), statement)

// A log whose view is a table of your own, for queries of any kind.
func Example_statement() {
	ctx := context.Background()
	if err := exampleStatement(ctx, os.Getenv("DATABASE_URL")); err != nil {
		fmt.Println(err)
	}

	// Output:
	// projected 10
	// projected 7
	// projected 10
	// alice had at most 10, and spent 3
}

func exampleStatement(ctx context.Context, address string) error {
	pool, err := pgxpool.New(ctx, address)
	if err != nil {
		return err
	}
	defer pool.Close()
	if _, err := pool.Exec(ctx, statementTable); err != nil {
		return err
	}
	config := postgres.Config{Schema: "bank"}
	if err := postgres.Migrate(ctx, pool, config); err != nil {
		return err
	}
	db, err := postgres.Open(ctx, pool, config)
	if err != nil {
		return err
	}
	defer db.Close()

	write := banking.Provide(durable.NewLogOf[Bank](db.Kind("accounts")))
	for _, batch := range [][]Payment{{{"p1", 10}, {"p2", -3}}, {{"p1", 10}}} {
		outcomes, err := write.Call(ctx, "alice", batch)
		if err != nil {
			return err
		}
		for _, o := range outcomes {
			fmt.Println(o.Status, o.Result)
		}
	}
	var most, spent int
	err = pool.QueryRow(ctx, `SELECT max(balance), -sum(amount) FILTER (WHERE amount < 0) FROM bank_statement WHERE account = 'alice'`).Scan(&most, &spent)
	fmt.Printf("alice had at most %d, and spent %d\n", most, spent)
	return err
}
