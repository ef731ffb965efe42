package sqlite_test

import (
	"context"
	"database/sql"
	"fmt"
	"log"
	"os"
	"path/filepath"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sqlite"
)

// A service's TxView writes to a table of yours, in the transaction of the commit. The repeated request adds no row.
func ExampleTx() {
	check := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}

	ctx := context.Background()
	dir, err := os.MkdirTemp("", "wallets")
	check(err)
	defer os.RemoveAll(dir)

	path := filepath.Join(dir, "wallets.db")
	db, err := sqlite.Open(ctx, path, sqlite.Config{Shared: true})
	check(err)
	defer db.Close()

	app, err := sql.Open("sqlite", path+"?_busy_timeout=5000&_txlock=immediate")
	check(err)
	defer app.Close()
	_, err = app.ExecContext(ctx, "CREATE TABLE statement (wallet TEXT, cents INTEGER)")
	check(err)

	wallet := goferry.Define("wallet",
		func(_, cents int) ([]int, error) { return []int{cents}, nil },
		func(balance, cents int) int { return balance + cents })

	wallet.Views = append(wallet.Views, goferry.TxView("statement", func(ctx context.Context, tx *sqlite.Tx, entries []goferry.Entry[int]) error {
		for _, entry := range entries {
			for _, cents := range entry.Events {
				if _, err := tx.Exec(ctx, "INSERT INTO statement VALUES (?, ?)", entry.Key, cents); err != nil {
					return err
				}
			}
		}
		return nil
	}))

	wallets, err := goferry.Open(ctx, db, wallet)
	check(err)
	defer wallets.Close(ctx)

	for _, id := range []string{"salary", "salary", "bonus"} {
		_, err := wallets.Submit(ctx, "alice", id, 500)
		check(err)
	}
	check(wallets.WaitIdle(ctx)) // A view that was too slow for its commit catches up afterwards.

	var rows, cents int
	check(app.QueryRowContext(ctx, "SELECT count(*), sum(cents) FROM statement").Scan(&rows, &cents))
	fmt.Println(rows, "rows,", cents, "cents")
	// Output: 2 rows, 1000 cents
}
