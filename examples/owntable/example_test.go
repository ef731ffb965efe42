package owntable

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/outbox"
)

func Example() {
	ctx := context.Background()
	table := must(Open(ctx, must(pgxpool.ParseConfig(testDatabase))))
	defer table.Close()

	shared := Share(table)
	defer shared.Close()
	store := outbox.Atomic(table, shared.Commit) // Without shared.go, pass table.Commit.

	// With StallAfter, callers get an answer before their deadline while the lines are locked.
	options := outbox.Options{Lanes: ferry.Config{StallAfter: 100 * time.Millisecond}}
	accounts := must(outbox.Open(Write, store, func(p Posting) string { return p.Account }, options))
	defer accounts.Close(ctx)

	for _, p := range []Posting{
		{Account: "ann", ID: "p1", At: time.Now(), Cents: 5000},
		{Account: "ann", ID: "p2", At: time.Now(), Cents: -1200},
		{Account: "ann", ID: "p2", At: time.Now(), Cents: -1200},
		{Account: "bob", ID: "p3", At: time.Now(), Cents: 900},
		{Account: "bob", ID: "p4", At: time.Now(), Cents: -700},
		{Account: "bob", ID: "p5", At: time.Now(), Cents: -700},
	} {
		result := must(accounts.Submit(ctx, p)).Result
		fmt.Println(p.ID, result.Row.Balance, result.Duplicate, result.Rejection)
	}

	fmt.Println("withdrawn:", must(table.Withdrawn(ctx, time.Now().Add(-time.Hour))))
	fmt.Println("pending:", must(table.Lag(ctx)).Pending)
	// Output:
	// p1 5000 false <nil>
	// p2 3800 false <nil>
	// p2 3800 true <nil>
	// p3 900 false <nil>
	// p4 200 false <nil>
	// p5 0 false insufficient funds
	// withdrawn: map[ann:1200 bob:700]
	// pending: 0
}
