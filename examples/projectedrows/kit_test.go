package main

import (
	"context"
	"fmt"
	"testing"

	"pgregory.net/rapid"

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

	// IDs do not show wrong amounts. These two fields check the contents of the view.
	kit.InputFor = func(account string, _ Record) *rapid.Generator[Entry] {
		return rapid.Custom(func(t *rapid.T) Entry {
			return Entry{ID: rapid.String().Draw(t, "id"), Account: account, Cents: rapid.Int64Range(-5, 5).Draw(t, "cents")}
		})
	}
	kit.Invariant = func(_ Store, ctx context.Context, account string, record Record) error {
		written, err := store.Rows(ctx, account)
		sum := Statement{Entries: len(written)}
		for _, row := range written {
			sum.Cents += row.Cents
		}
		if err == nil && sum != record.Body.Statement {
			return fmt.Errorf("the rows add up to %+v, want %+v", sum, record.Body.Statement)
		}
		return err
	}

	kit.VirtualTime, kit.Histories = true, 200
	kit.Test(t)
}
