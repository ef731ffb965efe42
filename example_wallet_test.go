package goferry_test

import (
	"context"
	"fmt"
	"log"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
)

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
	if err := wallets.WaitIdle(ctx); err != nil {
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
