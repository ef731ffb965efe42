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
	store := memory.New[string](statement)

	kit := sim.ForProjected(write)
	kit.Open = func(*testing.T) Store { return store }
	kit.Failure = func() *backends.Error { return &backends.Error{Op: "test", Class: backends.ErrRefused} }
	kit.Key = sim.AnyText
	kit.Input = func(account string, n int) Entry { return Entry{ID: sim.AnyText(n), Account: account, Cents: 1} }
	kit.Log = func(r Record) []string { return idsOf(r.Body) }

	// A statement has no IDs, but it says how many of the record's first entries it covers.
	kit.View = func(_ Store, ctx context.Context, account string) ([]string, error) {
		view, _, err := store.View(ctx, account)
		if err != nil {
			return nil, err
		}
		record, err := store.Read(ctx, account)
		if err != nil {
			return nil, err
		}
		return idsOf(record.Body)[:view.Entries], nil
	}
	kit.PendingKeys = Store.PendingKeys

	// IDs do not show wrong amounts. These two fields check the contents of the view.
	kit.InputFor = func(account string, _ Record) *rapid.Generator[Entry] {
		return rapid.Custom(func(t *rapid.T) Entry {
			return Entry{ID: rapid.String().Draw(t, "id"), Account: account, Cents: rapid.Int64Range(-5, 5).Draw(t, "cents")}
		})
	}
	kit.Invariant = func(_ Store, ctx context.Context, account string, record Record) error {
		view, _, err := store.View(ctx, account)
		if want := statement(record.Body); err == nil && view != want {
			return fmt.Errorf("the view is %+v, want %+v", view, want)
		}
		return err
	}

	kit.VirtualTime, kit.Histories = true, 200
	kit.Test(t)
}
