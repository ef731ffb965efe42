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
	store := memory.New[string](statement)

	kit := sim.ForProjected(write)
	kit.Open = func(*testing.T) Store { return store }
	kit.Failure = func() *backends.Error { return &backends.Error{Op: "test", Class: backends.ErrRefused} }
	kit.Key = sim.AnyText
	kit.Input = func(account string, n int) Entry { return Entry{ID: sim.AnyText(n), Account: account, Cents: 1} }
	kit.Log = func(r Record) []string { return r.Body.Recent.IDs() }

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
		return record.Body.Recent.IDs()[:view.Entries], nil
	}
	kit.PendingKeys = Store.PendingKeys
	kit.VirtualTime, kit.Histories = true, 200
	kit.Test(t)
}
