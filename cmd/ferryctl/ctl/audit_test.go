package ctl_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/audit"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/cmd/ferryctl/ctl"
)

// withReceipts is the service of testdata/files/audit_logs.txt. Its view has a file for each entry, named after the ID.
func withReceipts() goferry.Definition[int, int, int] {
	return counting(goferry.AwaitedView("receipts", writeReceipts))
}

func writeReceipts(_ context.Context, entries []goferry.Entry[int]) error {
	for _, entry := range entries {
		if err := os.WriteFile(entry.ID, fmt.Appendln(nil, entry.Events), 0o600); err != nil {
			return err
		}
	}
	return nil
}

func findReceipts(_ context.Context, entries []goferry.Entry[int]) (map[string]bool, error) {
	isCorrect := map[string]bool{}
	for _, entry := range entries {
		text, err := os.ReadFile(entry.ID)
		switch {
		case err == nil:
			isCorrect[entry.ID] = string(text) == fmt.Sprintln(entry.Events)
		case !errors.Is(err, fs.ErrNotExist):
			return nil, err
		}
	}
	return isCorrect, nil
}

// ordersctl is ferryctl with the view of withReceipts.
func ordersctl() {
	ctl.Main(ctl.Logs("orders", "receipts", func(engine durable.LogEngine) (audit.View[string, string], ctl.Keys[string]) {
		return audit.Service(engine, withReceipts(), "receipts", findReceipts)
	}))
}

// placeOrders makes a file in which "ann" and "bob" have one entry each, and writes their receipts.
func placeOrders() {
	ctx := context.Background()
	db, err := sqlite.Open(ctx, os.Args[1], sqlite.Config{})
	if err != nil {
		panic(err)
	}
	orders, err := goferry.Open(ctx, db, withReceipts())
	if err != nil {
		panic(err)
	}

	_, annErr := orders.Submit(ctx, "ann", "order-1", 5)
	_, bobErr := orders.Submit(ctx, "bob", "order-2", 7)
	if err := errors.Join(annErr, bobErr, orders.WaitIdle(ctx), orders.Close(ctx), db.Close()); err != nil {
		panic(err)
	}
}
