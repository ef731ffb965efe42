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
	steps.Log = idsOf
	steps.SameOutput = func(first, again Answer) bool { return first.Receipt == again.Receipt && again.Duplicate }
	steps.Codec = codec.JSON[Account]()
	steps.View = sim.ViewOf(statement)
	steps.Invariant = addsUp
	steps.Length = 50 // Raise it above any cap that you add to the step.
	steps.Test(t)
}

func idsOf(a Account) (ids []string) {
	for _, line := range a.Log {
		ids = append(ids, line.ID)
	}
	return ids
}

func addsUp(a Account, answers []Answer) error {
	want := Statement{Entries: len(answers)}
	for _, answer := range answers {
		want.Cents += answer.Cents
	}

	if got := statement(a); got != want {
		return fmt.Errorf("the statement is %+v, and the receipts add up to %+v", got, want)
	}
	return nil
}

func TestAnOldDuplicateGetsItsReceipt(t *testing.T) {
	t.Parallel()
	var a Account
	for i := range 2000 {
		a, _, _ = book(a, Entry{ID: fmt.Sprint(i), Cents: 5000})
	}

	_, answer, changed := book(a, Entry{ID: "1", Cents: 5000})
	if want := (Answer{Receipt: Receipt{Number: 1, Cents: 5000}, Duplicate: true}); answer != want || changed {
		t.Errorf("got %+v, changed %t, want %+v and no change", answer, changed, want)
	}
}
