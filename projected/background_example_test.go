package projected_test

import (
	"context"
	"fmt"
	"log"
	"sync"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// outbox is a store of logs with a message broker.
type outbox struct {
	backends.LogStore[string, int, string, string]
	broker chan string
}

func (o *outbox) send(ctx context.Context, key, event string) error {
	select {
	case o.broker <- key + ": " + event:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

var published = projected.Tail("published", (*outbox).publish).Strict()

func (o *outbox) publish(ctx context.Context, key string, rows []backends.At[string, string]) []error {
	errs := make([]error, len(rows))
	var err error
	for i, row := range rows {
		if err == nil { // Send nothing after the first failure.
			err = o.send(ctx, key, row.Entry)
		}
		errs[i] = err
	}
	return errs
}

// A background view publishes events in order, and callers wait only for the commit.
//
// To run a view in the background:
//
//  1. Give the view a pipeline of its own, and run a sweeper for that pipeline.
//  2. Let callers commit through another pipeline, which lacks the view, or through the FoldWrite alone.
//  3. After each commit, call Wake with the key. If the process crashes before that, the key only waits
//     for the next scan.
//
// If a ferry and a sweeper do serve the same view, give both the same pipeline value and the same store.
// The store's type must be comparable, as a pointer is. A key's batches and the sweeper's visits then wait for
// each other, so that without faults one process delivers each entry once. Several processes can still deliver
// duplicates to a Tail.
func ExampleSweeper_Wake() {
	store := &outbox{memory.NewLog[string, int, string, string](), make(chan string)}
	write := projected.OnLogs(func(event string) string { return event },
		func(n int, event string, pos int64) (int, string, int64, bool) { return n + 1, event, pos, true },
		func(at backends.At[string, string]) int64 { return at.Pos }, schedule.Recurs(3), published)
	var background sync.WaitGroup
	defer background.Wait()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	if err := published.Register(store, ctx); err != nil {
		log.Fatal(err)
	}
	sweeper := projected.NewSweeper(write, store, published.PendingKeys)
	background.Go(func() { sweeper.Run(ctx) })

	if _, err := write.Fold.Provide(store).Call(ctx, "order-7", []string{"paid", "shipped"}); err != nil {
		log.Fatal(err)
	}
	sweeper.Wake("order-7")

	fmt.Println(<-store.broker)
	fmt.Println(<-store.broker)
	// Output:
	// order-7: paid
	// order-7: shipped
}
