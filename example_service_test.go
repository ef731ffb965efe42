package goferry_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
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

// A transfer debits one wallet, and sends the credit to another. If that rejects it, the sender gets a refund.
func ExampleMessage() {
	type posting struct {
		Cents int
		To    string // The wallet that gets a debit's money.
	}

	wallet := goferry.Define("wallet", func(balance int, p posting) ([]posting, error) {
		if next := balance + p.Cents; next < 0 || next > 500 {
			return nil, goferry.Rejection("the balance must stay between 0 and 500")
		}
		return []posting{p}, nil
	}, func(balance int, p posting) int { return balance + p.Cents })

	wallet.Messages = func(_ string, p posting) []goferry.Message[posting, posting] {
		if p.To == "" {
			return nil
		}
		credit := posting{Cents: -p.Cents}
		return []goferry.Message[posting, posting]{{To: p.To, Command: credit, IfRejected: []posting{credit}}}
	}

	ctx := context.Background()
	wallets := must(goferry.Open(ctx, goferry.Memory(), wallet))
	defer wallets.Close(ctx)

	must(wallets.Submit(ctx, "alice", "salary", posting{Cents: 500}))
	must(wallets.Submit(ctx, "bob", "salary", posting{Cents: 200}))
	must(wallets.Submit(ctx, "alice", "gift-1", posting{Cents: -200, To: "bob"}))
	must(wallets.Submit(ctx, "alice", "gift-2", posting{Cents: -200, To: "bob"})) // Bob would have too much.
	if err := wallets.WaitIdle(ctx); err != nil {
		log.Fatal(err)
	}

	for _, name := range []string{"alice", "bob"} {
		balance, _, err := wallets.State(ctx, name)
		fmt.Println(name, balance, err)
	}
	// Output:
	// alice 300 <nil>
	// bob 400 <nil>
}

// A client that has lost its replies asks what became of its requests.
func ExampleService_Lookup() {
	ctx := context.Background()
	wallets := must(goferry.Open(ctx, goferry.Memory(), defineAccount("wallet")))
	defer wallets.Close(ctx)

	_, _ = wallets.Submit(ctx, "alice", "salary", 500)
	_, _ = wallets.Submit(ctx, "alice", "rent", -900)

	for _, id := range []string{"salary", "rent", "gift"} {
		switch entry, found, err := wallets.Lookup(ctx, "alice", id); {
		case err != nil:
			log.Fatal(err)
		case !found:
			fmt.Println(id, "has not been committed so far")
		case entry.Rejection != "":
			fmt.Println(id, "was rejected:", entry.Rejection)
		default:
			fmt.Println(id, "has the events", entry.Events)
		}
	}
	// Output:
	// salary has the events [500]
	// rent was rejected: insufficient funds
	// gift has not been committed so far
}

// A statement gets one row for each event, in the transaction that commits it. Memory has no transactions, so
// the version of this example that runs is in package backends/sqlite.
func ExampleTxView() {
	// Tx stands for the transaction type of your database. Write *sqlite.Tx, for example, in its place.
	type Tx interface {
		Exec(ctx context.Context, query string, args ...any) (sql.Result, error)
	}

	statement := goferry.TxView("statement", func(ctx context.Context, tx Tx, entries []goferry.Entry[int]) error {
		for _, entry := range entries {
			for _, cents := range entry.Events { // Each entry is applied exactly once, so a plain INSERT is enough.
				if _, err := tx.Exec(ctx, "INSERT INTO statement VALUES (?, ?, ?)", entry.Key, entry.Offset, cents); err != nil {
					return err
				}
			}
		}
		return nil
	})

	wallet := defineAccount("wallet")
	wallet.Views = append(wallet.Views, statement)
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

func ExampleSubscription() {
	ctx, wallet := context.Background(), defineAccount("wallet")
	wallet.Views = append(wallet.Views, goferry.Subscription("receipts", func(ctx context.Context, e goferry.Entry[int]) error {
		_, err := fmt.Println(e.Key, e.Offset, e.Events)
		return err
	}))
	wallets, err := goferry.Open(ctx, goferry.Memory(), wallet)
	if err != nil {
		log.Fatal(err)
	}
	defer wallets.Close(ctx)
	if _, err := wallets.Submit(ctx, "alice", "1", 500); err != nil {
		log.Fatal(err)
	}
	if err := wallets.WaitIdle(ctx); err != nil {
		log.Fatal(err)
	}
	// Output: alice 0 [500]
}

func ExampleWithFaults() {
	ctx, wallet := context.Background(), defineAccount("wallet")
	often := faults.Rate{P: 0.2}
	f := faults.New(faults.Plan{Seed: 1, Commit: faults.Mix{Throttle: often, Lost: often, Late: often}})
	wallets, err := goferry.Open(ctx, goferry.WithFaults(goferry.Memory(), f), wallet)
	if err != nil {
		log.Fatal(err)
	}
	defer wallets.Close(ctx)
	for id := range 10 {
		if _, err := wallets.Submit(ctx, "alice", fmt.Sprint(id), 5); err != nil {
			log.Fatal(err)
		}
	}
	f.Land()
	fmt.Println(wallets.State(ctx, "alice"))
	// Output: 50 10 <nil>
}
