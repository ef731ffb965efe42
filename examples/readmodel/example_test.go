package readmodel

import (
	"context"
	"fmt"
	"time"

	"github.com/goferry/goferry/outbox"
)

func Example() {
	ctx := context.Background()
	table := NewTable(db.Kind("accounts"), pool) // db is from postgres.Open, on the same pool.

	accounts := must(outbox.Open(Write, table, func(p Posting) string { return p.Account }, outbox.Options{}))
	defer accounts.Close(ctx)

	for _, p := range []Posting{
		{Account: "ann", ID: "p1", At: time.Now(), Cents: 5000, Memo: "salary"},
		{Account: "ann", ID: "p2", At: time.Now(), Cents: -1200, Memo: "rent"},
		{Account: "ann", ID: "p3", At: time.Now(), Cents: -7000, Memo: "car"},
	} {
		if rejection := must(accounts.Submit(ctx, p)).Result.Rejection; rejection != nil {
			fmt.Println("rejected:", rejection)
		}
	}

	for _, entry := range must(table.Statement(ctx, "ann", 0, 50)) {
		fmt.Println(entry.Row.Number, entry.ID, entry.Row.Memo, entry.Row.Balance)
	}

	var spent int64
	err := pool.QueryRow(ctx, `SELECT -sum(cents) FROM line WHERE cents < 0 AND booked_at > now() - interval '1 day'`).Scan(&spent)
	fmt.Println("spent:", spent, err)
	// Output:
	// rejected: insufficient funds
	// 1 p1 salary 5000
	// 2 p2 rent 3800
	// spent: 1200 <nil>
}
