package outbox_test

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/outbox"
)

type Deposit struct {
	ID, Account string
	Cents       int
}

// Line is a row of an account's statement.
type Line struct{ Cents, Balance int }

func book(balance int, d Deposit) (next int, row Line, rejection error) {
	if d.ID == "" {
		return balance, Line{}, errors.New("the deposit has no ID")
	}
	if balance+d.Cents < 0 {
		return balance, Line{}, errors.New("insufficient funds")
	}
	return balance + d.Cents, Line{d.Cents, balance + d.Cents}, nil
}

var write = outbox.New(func(d Deposit) string { return d.ID }, book, outbox.Config{})

func Example() {
	ctx, stop := context.WithCancel(context.Background())
	table := outbox.InMemory[Line]() // Or outbox.OnEngine[Line](db.Kind("accounts")), or your own.

	var sweeping sync.WaitGroup
	sweeping.Go(func() { outbox.NewSweeper(write, table).Run(ctx) })
	defer sweeping.Wait()
	defer stop()

	lanes := ferry.PerKey(ferry.Config{}, func(d Deposit) string { return d.Account }, write.Provide(table).Call)
	defer lanes.Close(ctx)

	for _, d := range []Deposit{{"a", "ann", 500}, {"b", "ann", -900}, {"c", "ann", -200}, {"a", "ann", 500}} {
		outcome, err := lanes.Submit(ctx, d)
		switch {
		case err != nil:
			fmt.Println(d.ID, "failed:", err) // Unless that is permanent, submit it again with the same ID.
		case outcome.Result.Rejection != nil:
			fmt.Println(d.ID, "rejected:", outcome.Result.Rejection)
		default:
			fmt.Println(d.ID, outcome.Status, outcome.Result.Row, outcome.Result.Duplicate)
		}
	}

	record, err := write.Fold.Read(table, ctx, "ann")
	fmt.Println("balance:", record.State, err)
	// Output:
	// a projected {500 500} false
	// b rejected: insufficient funds
	// c projected {-200 300} false
	// a projected {500 500} true
	// balance: 300 <nil>
}

// A duplicate gets the first row, whatever it contains. Compare the two to notice an ID that a client has reused.
func ExampleResult() {
	call := write.Provide(outbox.InMemory[Line]()).Call

	for _, d := range []Deposit{{"a", "ann", 500}, {"a", "ann", 500}, {"a", "ann", 900}, {"", "ann", 100}} {
		outcomes, err := call(context.Background(), d.Account, []Deposit{d})
		if err != nil {
			fmt.Println("failed:", err)
			continue
		}

		result := outcomes[0].Result
		reused := result.Duplicate && result.Row.Cents != d.Cents
		fmt.Println(result.Row, reused, result.Rejection)
	}
	// Output:
	// {500 500} false <nil>
	// {500 500} false <nil>
	// {500 500} true <nil>
	// {0 0} false the deposit has no ID
}
