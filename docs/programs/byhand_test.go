package programs_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/outbox"
)

type Total struct{ Cents int }

func credit(total Total, d Deposit) (next, row Total, rejection error) {
	total.Cents += d.Cents
	return total, total, nil
}

func Example_outboxByHand() {
	ctx := context.Background()
	table := outbox.InMemory[Total]()
	account := func(Deposit) string { return "ann" }

	sweepCtx, stopSweeper := context.WithCancel(ctx)
	var sweeping sync.WaitGroup

	write := outbox.New(Deposit.Ident, credit, outbox.Config{CacheBytes: 16 << 20})

	config := ferry.Config{Observer: ferry.LogObserver(slog.Default()), Values: ferry.NoValues}
	config.Values = ferry.NoValues
	lanes := ferry.PerKey(config, account, write.Provide(table).Call)

	sweeper := outbox.NewSweeper(write, table)
	sweeping.Go(func() { _ = sweeper.Run(sweepCtx) })

	for _, d := range []Deposit{{ID: "a", Cents: 500}, {ID: "b", Cents: 700}} {
		outcome, err := lanes.Submit(ctx, d)
		fmt.Println(outcome.Result.Row, outcome.Result.Rejection, err)
	}

	fmt.Println("closed:", lanes.Close(ctx))
	stopSweeper()
	sweeping.Wait()

	// Output:
	// {500} <nil> <nil>
	// {1200} <nil> <nil>
	// closed: <nil>
}
