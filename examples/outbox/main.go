package main

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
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

var write = outbox.New(func(d Deposit) string { return d.ID }, book, outbox.Config{SharedKeys: true})

func main() {
	table := outbox.InMemory[Row]()

	ctx, stop := context.WithCancel(context.Background())
	var sweeping sync.WaitGroup
	sweeping.Go(func() { outbox.NewSweeper(write, table).Run(ctx) })
	defer sweeping.Wait()
	defer stop()

	lanes := ferry.PerKey(ferry.Config{}, func(d Deposit) string { return d.Account }, write.Provide(table).Call)
	defer lanes.Close(ctx)

	for _, d := range []Deposit{{"a", "ann", 500}, {"b", "ann", -900}, {"a", "ann", 500}} {
		switch outcome, err := lanes.Submit(ctx, d); {
		case err != nil: // It may be booked all the same, so a retry must have the same ID.
			fmt.Println("failed:", err)
		case outcome.Result.Rejection != nil:
			fmt.Println("rejected:", outcome.Result.Rejection)
		case outcome.Status == projected.Committed:
			fmt.Println("booked, and the row follows:", outcome.Result.Row)
		case outcome.Status == projected.Projected:
			fmt.Println("booked:", outcome.Result.Row)
		}
	}
}
