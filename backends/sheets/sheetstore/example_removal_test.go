package sheetstore_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/sheetstore"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

// removeOldRows removes the rows of an account from before cutoff, and thereby forgets their IDs. The balance stays.
// It reads the whole table. After an error, call it again.
func removeOldRows(ctx context.Context, engine durable.Engine, account string, cutoff time.Time) error {
	stored, err := engine.Rows(ctx, account)
	if err != nil {
		return err
	}

	var old []string
	for _, s := range stored {
		var row Row
		if err := json.Unmarshal(s.Body, &row); err != nil {
			return err
		}
		if !row.Time.IsZero() && row.Time.Before(cutoff) { // A row without a time may be of any age.
			old = append(old, s.ID)
		}
	}

	// A deposit between Read and RemoveRows causes a conflict.
	onConflict := schedule.WhileFailure(schedule.Spaced(5*time.Second).Jittered(), (*backends.Error).Conflict)
	for ids := range slices.Chunk(old, 500) {
		_, err := schedule.Retry(ctx, onConflict, func(ctx context.Context) (none struct{}, _ error) {
			record, err := engine.Read(ctx, account)
			if err != nil {
				return none, err
			}
			return none, engine.RemoveRows(ctx, account, record.Fence, ids)
		})
		if err != nil {
			return err
		}
	}
	return nil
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

	engine := db.Kind("accounts")
	write := outbox.New(func(d Deposit) string { return d.ID }, deposit, outbox.Config{WriteThrough: true})
	now := time.Now()
	submitBoth := func() {
		deposits := []Deposit{{"old", "ann", 500, now.AddDate(0, 0, -40)}, {"new", "ann", 500, now}}
		outcomes, err := write.Provide(outbox.OnEngine[Row](engine)).Call(ctx, "ann", deposits)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("old:", outcomes[0].Result.Row.Balance, "new:", outcomes[1].Result.Row.Balance)
	}

	submitBoth()
	if err := removeOldRows(ctx, engine, "ann", now.AddDate(0, 0, -30)); err != nil {
		log.Fatal(err)
	}
	submitBoth()
	// Output:
	// old: 500 new: 1000
	// old: 1500 new: 1000
}
