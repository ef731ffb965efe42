package goferry_test

import (
	"context"
	"fmt"
	"log"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
)

func Example() {
	const ErrSoldOut = goferry.Rejection("sold out")
	show := goferry.Define("show", func(sold, seats int) ([]int, error) {
		if sold+seats > 100 {
			return nil, ErrSoldOut
		}
		return []int{seats}, nil
	}, func(sold, seats int) int { return sold + seats })

	ctx := context.Background()
	shows, err := goferry.Open(ctx, goferry.Memory(), show)
	if err != nil {
		log.Fatal(err)
	}
	defer shows.Close(ctx)
	for _, id := range []string{"order-1", "order-1", "order-2"} {
		result, err := shows.Submit(ctx, "hamlet", id, 60)
		fmt.Println(id, result.Offset, err)
	}
	// Output:
	// order-1 0 <nil>
	// order-1 0 <nil>
	// order-2 1 sold out
}

func ExampleSubscription() {
	ctx, wallet := context.Background(), bank()
	wallet.Views = append(wallet.Views, goferry.Subscription("receipts", func(ctx context.Context, e goferry.Entry[Event]) error {
		_, err := fmt.Println(e.Key, e.Offset, e.Events)
		return err
	}))
	wallets, err := goferry.Open(ctx, goferry.Memory(), wallet)
	if err != nil {
		log.Fatal(err)
	}
	defer wallets.Close(ctx)
	if _, err := wallets.Submit(ctx, "alice", "1", Deposit{500}); err != nil {
		log.Fatal(err)
	}
	// Output: alice 0 [{500}]
}

func ExampleWithFaults() {
	ctx, wallet := context.Background(), bank()
	often := faults.Rate{P: 0.2}
	f := faults.New(faults.Plan{Seed: 1, Commit: faults.Mix{Throttle: often, Lost: often, Late: often}})
	wallets, err := goferry.Open(ctx, goferry.WithFaults(goferry.Memory(), f), wallet)
	if err != nil {
		log.Fatal(err)
	}
	defer wallets.Close(ctx)
	for id := range 10 {
		if _, err := wallets.Submit(ctx, "alice", fmt.Sprint(id), Deposit{5}); err != nil {
			log.Fatal(err)
		}
	}
	f.Land()
	fmt.Println(wallets.State(ctx, "alice"))
	// Output: 50 10 <nil>
}
