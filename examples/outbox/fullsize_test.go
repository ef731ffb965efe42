package main

import (
	"testing"

	"github.com/goferry/goferry/internal/suites/fullsize"
	"github.com/goferry/goferry/outbox"
)

func TestAtFullSize(t *testing.T) {
	fullsize.WantSource(t, "main.go", "outbox.InMemory[Row]()", "outbox.Options{})")

	fullsize.AloneAndShared(t, func(_ *testing.T, run *fullsize.Run) {
		fullsize.Outbox[Wallet, Deposit, Row]{
			Write: fullsize.Remote(run, write),
			Table: outbox.InMemory[Row](),
			Input: func(in fullsize.Input) Deposit { return Deposit{in.ID, fullsize.Key, in.Cents} },
			Row:   func(line fullsize.Line) Row { return Row{line.ID, line.Balance} },
			State: func(last fullsize.Line) Wallet { return Wallet{last.Balance} },

			RejectsOverdrafts: true,
		}.Test(run)
	})
}
