package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/outbox"
)

type Deposit struct {
	ID, Account string
	Cents       int
}

type Row struct {
	ID      string
	Balance int
}

func book(balance int, d Deposit) (next int, row Row, rejection error) {
	if d.ID == "" {
		return balance, Row{}, errors.New("missing ID")
	}
	next = balance + d.Cents
	if next < 0 {
		return balance, Row{}, errors.New("insufficient funds")
	}
	return next, Row{d.ID, next}, nil
}

var write = outbox.New(func(d Deposit) string { return d.ID }, book, outbox.Config{})

func main() {
	ctx := context.Background()
	table := outbox.InMemory[Row]()
	go outbox.NewSweeper(write, table).Run(ctx)

	lanes := ferry.PerKey(ferry.Config{}, func(d Deposit) string { return d.Account }, write.Provide(table).Call)
	defer lanes.Close(ctx)

	for _, id := range []string{"a", "b", "a"} {
		outcome, err := lanes.Submit(ctx, Deposit{id, "ann", 500})
		fmt.Println(outcome.Status, outcome.Result.Row, outcome.Result.Rejection, err)
	}
}
