package main

import (
	"context"
	"fmt"
	"log"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sqlite"
)

// decide turns a command into events, or rejects it.
func decide(balance, cents int) ([]int, error) {
	if balance+cents < 0 {
		return nil, goferry.Rejection("insufficient funds")
	}
	return []int{cents}, nil
}

// evolve applies an event to the state.
func evolve(balance, cents int) int { return balance + cents }

func main() {
	ctx := context.Background()
	db, err := sqlite.Open(ctx, "wallets.db", sqlite.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	wallets, err := goferry.Open(ctx, db, goferry.Define("wallet", decide, evolve))
	if err != nil {
		log.Fatal(err)
	}
	defer wallets.Close(ctx)

	if _, err := wallets.Submit(ctx, "alice", "request-1", 500); err != nil {
		log.Fatal(err)
	}
	balance, _, err := wallets.State(ctx, "alice")
	fmt.Println(balance, err) // 500 <nil>, however often you run it
}
