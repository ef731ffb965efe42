package main

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/backends/codec"
	"github.com/goferry/goferry/sim"
)

func TestBook(t *testing.T) {
	t.Parallel()
	steps := sim.ForStep(Entry.id, book)
	steps.Input = rapid.Custom(func(t *rapid.T) Entry {
		return Entry{ID: rapid.String().Draw(t, "id"), Cents: rapid.Int64Range(-5, 5).Draw(t, "cents")}
	})
	steps.Log = func(a Account) []string { return a.Recent.IDs() }
	steps.SameOutput = func(first, again Answer) bool { return first.Receipt == again.Receipt && again.Duplicate }
	steps.Codec = codec.JSON[Account]()
	steps.View = sim.ViewOf(statement)
	steps.Invariant = addsUp
	steps.Length = 50 // Raise it above any cap that you add to the step.
	steps.Test(t)
}

func addsUp(a Account, answers []Answer) error {
	want := Statement{Entries: len(answers)}
	for _, answer := range answers {
		want.Cents += answer.Cents
	}

	if a.Statement != want {
		return fmt.Errorf("the statement is %+v, and the receipts add up to %+v", a.Statement, want)
	}
	return nil
}

func TestAnAccountDoesNotGrowBeyondItsWindow(t *testing.T) {
	t.Parallel()
	var a Account
	for i := range window + 5 {
		a, _, _ = book(a, Entry{ID: fmt.Sprint(i), Cents: 1})
	}

	if ids := a.Recent.IDs(); len(ids) != window || ids[0] != "5" {
		t.Errorf("got the IDs %v, want the last %d", ids, window)
	}
	if want := (Statement{Entries: window + 5, Cents: window + 5}); a.Statement != want {
		t.Errorf("got %+v, want %+v", a.Statement, want)
	}
}
