package main

import (
	"context"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/sim"
)

func TestPipelineThroughFaults(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("runs the whole kit")
	}
	store := memory.NewRows[string](rows, Row.id)

	kit := sim.ForRows(commit, Record.Pending, backends.RowsOf(rows), unwritten, Store.Put, Store.Clear)
	kit.Open = func(*testing.T) Store { return store }
	kit.Failure = func() *backends.Error { return &backends.Error{Op: "test", Class: backends.ErrRefused} }
	kit.Key = sim.AnyText
	kit.Input = func(account string, n int) Entry { return Entry{ID: sim.AnyText(n), Account: account, Cents: 1} }
	kit.Log = func(r Record) []string { return idsOf(r.Body.Outbox) }
	kit.View = func(_ Store, ctx context.Context, account string) ([]string, error) {
		written, err := store.Rows(ctx, account)
		return idsOf(written), err
	}
	kit.PendingKeys = Store.PendingKeys
	kit.VirtualTime, kit.Histories = true, 200
	kit.Test(t)
}
