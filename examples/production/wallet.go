package main

import (
	"errors"

	"github.com/goferry/goferry/outbox"
)

// Deposit is an input. A negative amount is a withdrawal.
type Deposit struct {
	ID, Account string
	Cents       int64
}

// Wallet is the state of an account.
type Wallet struct{ Balance int64 }

// Receipt is the row of an accepted deposit.
type Receipt struct{ Cents, Balance int64 }

// Wallets is the open outbox.
type Wallets = outbox.Outbox[Wallet, Deposit, Receipt]

func book(w Wallet, d Deposit) (next Wallet, row Receipt, rejection error) {
	if w.Balance+d.Cents < 0 {
		return w, Receipt{}, errors.New("insufficient funds")
	}
	w.Balance += d.Cents
	return w, Receipt{Cents: d.Cents, Balance: w.Balance}, nil
}

var write = outbox.New(func(d Deposit) string { return d.ID }, book, outbox.Config{})
