package sheetstore_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"
	"time"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/sheetstore"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/outbox"
)

type Deposit struct {
	ID, Account string
	Cents       int
	Time        time.Time
}

type Row struct {
	ID             string
	Time           time.Time `json:",omitzero"`
	Cents, Balance int
}

func deposit(balance int, d Deposit) (next int, row Row, rejection error) {
	next = balance + d.Cents
	switch {
	case d.ID == "": // Each later deposit without an ID would be a duplicate of this one.
		return balance, Row{}, errors.New("the deposit has no ID")
	case next < 0:
		return balance, Row{}, errors.New("insufficient funds")
	}
	return next, Row{d.ID, d.Time, d.Cents, next}, nil
}

type Lanes = ferry.Ferry[string, Deposit, outbox.Outcome[Row]]

// serveLedger keeps accounts in a spreadsheet while handle submits deposits.
func serveLedger(ctx context.Context, service *sheetsv4.Service, id string, quota int, handle func(*Lanes)) error {
	layout, err := sheetstore.NewLayout[Row]("accounts", "Time", "Cents", "Balance")
	if err != nil {
		return err
	}
	queue := sheets.Open(service, id, sheets.Config{
		Tables:  layout.Tables(),
		Quota:   quota, // 0 is Google's default.
		Sync:    sheets.SyncSweeper,
		Cleanup: &sheets.CleanupOptions{DiscardConflictsAfter: time.Hour},
	})
	defer queue.Close(ctx)
	if err := queue.Initialize(ctx); err != nil {
		return err
	}
	db := sheetstore.New(queue)
	defer db.Close(ctx)

	table := outbox.OnEngine[Row](layout.Engine(db))
	write := outbox.New(func(d Deposit) string { return d.ID }, deposit, outbox.Config{WriteThrough: true})

	background, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { _ = queue.Run(background, nil) })
	running.Go(func() { _ = outbox.NewSweeper(write, table).Run(background) })
	defer running.Wait()
	defer stop()

	lanes := ferry.PerKey(ferry.Config{}, func(d Deposit) string { return d.Account }, write.Provide(table).Call)
	handle(lanes)
	return lanes.Close(ctx)
}

// A pipeline of package outbox keeps a balance per account and a row per deposit.
func Example_outbox() {
	ctx := context.Background()
	server := sheetstest.New(sheetstest.Options{}) // In place of Google.
	service, err := server.Service(ctx)
	if err != nil {
		log.Fatal(err)
	}

	const noQuota = -1
	err = serveLedger(ctx, service, server.Create("Ledger"), noQuota, func(lanes *Lanes) {
		for _, id := range []string{"a", "b", "a", ""} {
			outcome, err := lanes.Submit(ctx, Deposit{id, "ann", 500, time.Now()})
			fmt.Println(outcome.Result.Row.Balance, outcome.Result.Rejection, err)
		}
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// 500 <nil> <nil>
	// 1000 <nil> <nil>
	// 500 <nil> <nil>
	// 0 the deposit has no ID <nil>
}
