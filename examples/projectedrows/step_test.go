package main

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/sim"
)

func TestBook(t *testing.T) {
	t.Parallel()
	steps := sim.ForStep(Entry.id, book)
	steps.Input = rapid.Custom(func(t *rapid.T) Entry {
		return Entry{ID: rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "id"), Cents: rapid.Int64Range(-5, 5).Draw(t, "cents")}
	})
	steps.Log = func(a Account) []string {
		var ids []string
		for id := range rows(a) {
			ids = append(ids, id)
		}
		return ids
	}
	steps.SameOutput = func(first, again Answer) bool { return first.Receipt == again.Receipt && again.Duplicate }
	steps.Codec = codec.JSON[Account]()
	steps.Rows = sim.RowsOf(rows)
	steps.Test(t)
}
