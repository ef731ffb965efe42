package sheetstore_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"sync"
	"time"

	sheetsv4 "google.golang.org/api/sheets/v4"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/backends/sheets/sheetstore"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/outbox"
)

type Deposit struct {
	ID, Account string
	Cents       int
	Time        time.Time
}

type Wallet struct{ Balance int }

type Row struct {
	ID             string
	Time           time.Time `json:",omitzero"`
	Cents, Balance int
}

func deposit(w Wallet, d Deposit) (next Wallet, row Row, rejection error) {
	if w.Balance+d.Cents < 0 {
		return w, Row{}, errors.New("insufficient funds")
	}
	w.Balance += d.Cents
	return w, Row{d.ID, d.Time, d.Cents, w.Balance}, nil
}

type Wallets = outbox.Outbox[Wallet, Deposit, Row]

// serveLedger keeps accounts in a spreadsheet while handle submits deposits.
func serveLedger(ctx context.Context, service *sheetsv4.Service, id string, quota int, handle func(*Wallets)) error {
	layout, err := sheetstore.NewLayout[Row]("accounts", "Time", "Cents", "Balance")
	if err != nil {
		return err
	}
	cleanup := sheets.CleanupOptions{DiscardConflictsAfter: time.Hour}
	queue := sheets.Open(service, id, sheets.Config{
		Tables:  layout.Tables(),
		Quota:   quota, // 0 is Google's default.
		Sync:    sheets.SyncSweeper,
		Cleanup: &cleanup,
	})
	defer queue.Close(ctx)

	if err := queue.Initialize(ctx); errors.Is(err, sheets.ErrVisibleHeader) {
		slog.WarnContext(ctx, "starting with a damaged header", "error", err) // A job must return the error instead.
	} else if err != nil {
		return err
	}

	db := sheetstore.New(queue)
	defer db.Close(ctx)

	background, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { _ = queue.Run(background, nil) })
	defer running.Wait()
	defer stop()

	table := outbox.OnEngine[Row](layout.Engine(db))
	write := outbox.New(func(d Deposit) string { return d.ID }, deposit, outbox.Config{})

	wallets, err := outbox.Open(write, table, func(d Deposit) string { return d.Account }, outbox.Options{})
	if err != nil {
		return err
	}
	handle(wallets)
	if err := wallets.Close(ctx); err != nil {
		return err
	}

	// A job that exits after its writes leaves Run no time for these.
	for _, table := range layout.Tables() {
		if err := queue.SyncProjection(ctx, table.Name); err != nil {
			return err
		}
	}
	_, err = queue.Cleanup(ctx, cleanup)
	return err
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
	spreadsheet := server.Create("Ledger")
	err = serveLedger(ctx, service, spreadsheet, noQuota, func(wallets *Wallets) {
		for _, id := range []string{"a", "b", "a", ""} {
			outcome, err := wallets.Submit(ctx, Deposit{id, "ann", 500, time.Now()})
			if failure.IsBadInput(err) {
				fmt.Printf("the deposit %q is a bad input\n", id)
				continue
			}
			fmt.Println(outcome.Result.Row.Balance, outcome.Result.Rejection, err)
		}
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("visible rows:", len(server.Rows(spreadsheet, "accounts rows")[1:]))
	// Output:
	// 500 <nil> <nil>
	// 1000 <nil> <nil>
	// 500 <nil> <nil>
	// the deposit "" is a bad input
	// visible rows: 2
}
