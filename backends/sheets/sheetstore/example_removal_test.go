package sheetstore_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/sheetstore"
	"github.com/goferry/goferry/outbox"
)

// expireBefore removes the rows of all accounts from before cutoff, and thereby forgets their IDs. The balances stay.
func expireBefore(ctx context.Context, table *outbox.Store[Row], cutoff time.Time) (removed int, err error) {
	return table.Expire(ctx, func(_ string, entry outbox.Entry[Row]) bool {
		return !entry.Row.Time.IsZero() && entry.Row.Time.Before(cutoff) // A row without a time may be of any age.
	})
}

// Removing old rows keeps the file from filling up. A deposit whose row is gone is no longer recognised as a duplicate.
func Example_removeOldRows() {
	ctx := context.Background()
	server := sheetstest.New(sheetstest.Options{}) // In place of Google.
	service, err := server.Service(ctx)
	if err != nil {
		log.Fatal(err)
	}

	queue := sheets.Open(service, server.Create("Ledger"), sheets.Config{Tables: sheetstore.Tables("accounts"), Quota: -1})
	defer queue.Close(ctx)
	if err := queue.Initialize(ctx); err != nil {
		log.Fatal(err)
	}
	db := sheetstore.New(queue)
	defer db.Close(ctx)

	table := outbox.OnEngine[Row](db.Kind("accounts"))
	write := outbox.New(func(d Deposit) string { return d.ID }, deposit, outbox.Config{})
	wallets, err := outbox.Open(write, table, func(d Deposit) string { return d.Account }, outbox.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer wallets.Close(ctx)

	now := time.Now()
	submitBoth := func() {
		deposits := []Deposit{{"old", "ann", 500, now.AddDate(0, 0, -40)}, {"new", "ann", 500, now}}
		outcomes, errs := wallets.SubmitAll(ctx, deposits)
		if err := errors.Join(errs...); err != nil {
			log.Fatal(err)
		}
		fmt.Println("old:", outcomes[0].Result.Row.Balance, "new:", outcomes[1].Result.Row.Balance)
	}

	submitBoth()
	if _, err := expireBefore(ctx, table, now.AddDate(0, 0, -30)); err != nil {
		log.Fatal(err)
	}
	submitBoth()
	// Output:
	// old: 500 new: 1000
	// old: 1500 new: 1000
}
