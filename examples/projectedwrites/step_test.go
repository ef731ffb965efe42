package main

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim"
)

func TestBook(t *testing.T) {
	t.Parallel()
	steps := sim.ForStep(Entry.id, book)
	steps.Input = rapid.Custom(func(t *rapid.T) Entry {
		return Entry{ID: rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "id"), Cents: rapid.Int64Range(-5, 5).Draw(t, "cents")}
	})
	steps.Log = func(a Account) []string { return a.Recent.IDs() }
	steps.SameOutput = func(first, again Answer) bool { return first.Receipt == again.Receipt && again.Duplicate }
	steps.Codec = codec.JSON[Account]()
	steps.View = sim.ViewOf(statement)
	steps.Test(t)
}

func TestAnAccountDoesNotGrowBeyondItsWindow(t *testing.T) {
	t.Parallel()
	var a Account
	for i := range window + 5 {
		a, _, _ = book(a, Entry{ID: fmt.Sprint(i), Cents: 1})
	}

	assert.Equal(t, len(a.Recent.IDs()), window)
	assert.Equal(t, a.Recent.IDs()[0], "5")
	assert.Equal(t, a.Statement, Statement{Entries: window + 5, Cents: window + 5})
}
