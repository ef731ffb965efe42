package durable_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// Logs are accounts: the state is the balance, and an entry is an amount.
type Logs = durable.LogStore[string, int, string, int]

// trim leaves the last entries of each account.
func trim(ctx context.Context, logs *Logs, keep int64) (failed error) {
	for account, err := range logs.Keys(ctx) {
		if err != nil {
			return errors.Join(failed, err)
		}
		log, err := logs.Read(ctx, account)
		if err == nil {
			_, err = logs.Trim(ctx, account, log.Len-keep)
		}
		failed = errors.Join(failed, err)
	}
	return failed
}

// A view that nobody makes any more holds up Trim until it is dropped. An entry that was trimmed is
// still recognized.
func ExampleLogStore_Trim() {
	ctx := context.Background()
	// newLogMaps is an engine of this package's tests. Write db.Kind("accounts") in its place, with a db from sqlite.Open.
	logs := durable.NewLog[string, int, string, int](newLogMaps())
	if err := logs.Register(ctx, "statement@1"); err != nil {
		log.Fatal(err)
	}
	var none backends.Log[int, string, int]
	if _, err := logs.Commit(ctx, "acme", none, none.Append("a", 5, 5).Append("b", 7, 12).Append("c", -2, 10)); err != nil {
		log.Fatal(err)
	}
	fmt.Println(trim(ctx, logs, 1))
	if err := logs.Drop(ctx, "statement@1"); err != nil {
		log.Fatal(err)
	}
	fmt.Println(trim(ctx, logs, 1))

	acme, err := logs.ReadFor(ctx, "acme", []string{"b"})
	b, ok := acme.Find("b")
	fmt.Println("balance", acme.State, "from", acme.First, "to", acme.Len, err)
	fmt.Println("b is known:", ok, "at", b.Pos, "trimmed:", b.Trimmed)
	// Output:
	// trim "acme": refused: held up by a view: "statement@1" lacks the entry at 0
	// <nil>
	// balance 10 from 2 to 3 <nil>
	// b is known: true at 1 trimmed: true
}
