//go:build ignore

// This is the main.go of docs/service/tutorial.md. Run it with: go run tutorial.go wallet.go.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sqlite"
)

func main() {
	ctx := context.Background()
	db, err := sqlite.Open(ctx, "wallets.db", sqlite.Config{})
	check(err)
	defer db.Close()
	wallets, err := goferry.Open(ctx, db, definition())
	check(err)
	defer wallets.Close(ctx)

	_, err = wallets.Submit(ctx, "alice", "rent", Withdraw{Cents: 100})
	fmt.Println("rent rejected:", errors.Is(err, ErrFunds))
	_, err = wallets.Submit(ctx, "alice", "salary", Deposit{Cents: 1000})
	check(err)
	for i := range 200 {
		_, err = wallets.Submit(ctx, "alice", fmt.Sprint("gift-", i), Transfer{To: "bob", Cents: 3})
		check(err)
		time.Sleep(10 * time.Millisecond) // Leaves time to kill the process.
	}

	check(wallets.WaitIdle(ctx))
	for _, name := range []string{"alice", "bob"} {
		wallet, _, err := wallets.State(ctx, name)
		check(err)
		fmt.Println(name, wallet.Balance)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
