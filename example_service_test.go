package goferry_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/goferry/goferry"
)

// defineAccount returns a service whose state is a balance, and whose commands and events change it.
func defineAccount(name string, views ...goferry.View[int]) goferry.Definition[int, int, int] {
	account := goferry.Define(name, func(balance, cents int) ([]int, error) {
		if balance+cents < 0 {
			return nil, goferry.Rejection("insufficient funds")
		}
		return []int{cents}, nil
	}, func(balance, cents int) int { return balance + cents })
	account.Views = views
	return account
}

// must ends the program on an error.
func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// A top-up of a card is charged to the wallet with the same key, and undone if the wallet rejects that.
func ExampleRoute() {
	charge := goferry.Route("charge", "wallet", func(e goferry.Entry[int]) []goferry.Send[int, int] {
		if len(e.Events) == 0 || e.From != "" { // The rule also gets rejections and replies.
			return nil
		}
		return []goferry.Send[int, int]{{To: e.Key, Command: -e.Events[0], IfRejected: []int{-e.Events[0]}}}
	})
	ctx, db := context.Background(), goferry.Memory()
	wallets := must(goferry.Open(ctx, db, defineAccount("wallet")))
	defer wallets.Close(ctx)
	cards := must(goferry.Open(ctx, db, defineAccount("card", charge)))
	defer cards.Close(ctx)

	must(wallets.Submit(ctx, "alice", "salary", 500))
	must(cards.Submit(ctx, "alice", "top-up-1", 300))
	must(cards.Submit(ctx, "alice", "top-up-2", 400))
	if err := cards.WaitIdle(ctx); err != nil {
		log.Fatal(err)
	}
	wallet, _, walletErr := wallets.State(ctx, "alice")
	card, _, cardErr := cards.State(ctx, "alice")
	fmt.Println("wallet:", wallet, walletErr, "card:", card, cardErr)
	// Output: wallet: 200 <nil> card: 300 <nil>
}

// A Send with a due time is a timer. Here each voucher is taken back after a while.
func ExampleRoute_timer() {
	const validity = 100 * time.Millisecond
	expire := goferry.Route("expire", "voucher", func(e goferry.Entry[int]) []goferry.Send[int, int] {
		if len(e.Events) == 0 || e.From != "" { // The entry of a timer must not set another.
			return nil
		}
		return []goferry.Send[int, int]{{To: e.Key, Command: -e.Events[0], At: e.Time.Add(validity)}}
	})
	ctx := context.Background()
	vouchers := must(goferry.Open(ctx, goferry.Memory(), defineAccount("voucher", expire)))
	defer vouchers.Close(ctx)

	issued := must(vouchers.Submit(ctx, "alice", "welcome", 500))
	for entry, err := range vouchers.Follow(ctx, "alice", issued.Offset+1) {
		fmt.Println(entry.Events, "on time:", entry.Time.Sub(issued.Time) >= validity, err)
		break
	}
	// Output: [-500] on time: true <nil>
}

func ExampleService_SubmitAll() {
	ctx := context.Background()
	wallets := must(goferry.Open(ctx, goferry.Memory(), defineAccount("wallet")))
	defer wallets.Close(ctx)

	results, errs := wallets.SubmitAll(ctx, []goferry.Request[int]{
		{Key: "alice", ID: "line-1", Command: 500},
		{Key: "bob", ID: "line-2", Command: -100},
		{Key: "alice", ID: "line-3", Command: -200}, // It is decided after line-1.
	})
	for i, result := range results {
		fmt.Println(result.Key, result.Offset, result.Events, errs[i])
	}
	// Output:
	// alice 0 [500] <nil>
	// bob 0 [] insufficient funds
	// alice 1 [-200] <nil>
}

func ExampleBatchSubscription() {
	published := make(chan string, 100) // It stands for a broker.
	publish := goferry.BatchSubscription("publish", func(_ context.Context, entries []goferry.Entry[int]) error {
		for _, e := range entries { // They may belong to several keys, and those of each are in order.
			published <- fmt.Sprint(e.Key, " ", e.Events)
		}
		return nil
	})
	ctx := context.Background()
	wallets := must(goferry.Open(ctx, goferry.Memory(), defineAccount("wallet", publish)))
	defer wallets.Close(ctx)

	must(wallets.Submit(ctx, "alice", "1", 500))
	must(wallets.Submit(ctx, "bob", "1", 300))
	fmt.Println(<-published)
	fmt.Println(<-published)
	// Unordered output:
	// alice [500]
	// bob [300]
}

func ExampleService_Delete() {
	report := goferry.AwaitedView("report", func(_ context.Context, entries []goferry.Entry[int]) error {
		for _, e := range entries {
			fmt.Println("view:", e.Events, "deleted:", e.Deleted) // If so, remove the rows of e.Key.
		}
		return nil
	})
	ctx := context.Background()
	wallets := must(goferry.Open(ctx, goferry.Memory(), defineAccount("wallet", report)))
	defer wallets.Close(ctx)

	must(wallets.Submit(ctx, "alice", "salary", 500))
	fmt.Println("delete:", wallets.Delete(ctx, "alice"))
	_, err := wallets.Submit(ctx, "alice", "salary", 500)
	fmt.Println("a retry is recognized:", errors.Is(err, goferry.ErrTrimmed))
	// Output:
	// view: [500] deleted: false
	// view: [] deleted: true
	// delete: <nil>
	// a retry is recognized: true
}

func ExampleRetention() {
	ctx, wallet := context.Background(), defineAccount("wallet")
	wallet.Retention = goferry.Retention{Entries: time.Second, IDs: time.Hour} // In production, days or weeks.
	wallets := must(goferry.Open(ctx, goferry.Memory(), wallet))
	defer wallets.Close(ctx)

	must(wallets.Submit(ctx, "alice", "salary", 500))
	must(wallets.Submit(ctx, "alice", "rent", -200))
	for len(must(wallets.History(ctx, "alice", 0, 10))) > 1 { // The last entry stays.
		time.Sleep(50 * time.Millisecond)
	}
	_, err := wallets.Submit(ctx, "alice", "salary", 500)
	fmt.Println("a retry is recognized:", errors.Is(err, goferry.ErrTrimmed))
	fmt.Println(wallets.State(ctx, "alice"))
	// Output:
	// a retry is recognized: true
	// 300 2 <nil>
}
