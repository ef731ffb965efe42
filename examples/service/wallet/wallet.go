package main

import "github.com/goferry/goferry"

type Wallet struct{ Balance int64 }

type (
	Command  interface{ amount() int64 }
	Deposit  struct{ Cents int64 }
	Withdraw struct{ Cents int64 }
	Transfer struct {
		To    string
		Cents int64
	}
)

func (c Deposit) amount() int64  { return c.Cents }
func (c Withdraw) amount() int64 { return c.Cents }
func (c Transfer) amount() int64 { return c.Cents }

// Posted is the event: the balance changed by Cents.
type Posted struct {
	Reason string
	Cents  int64
	To     string `json:",omitempty"`
}

const (
	ErrAmount = goferry.Rejection("the amount must be positive")
	ErrFunds  = goferry.Rejection("insufficient funds")
	ErrLimit  = goferry.Rejection("balance limit exceeded")

	maxBalance = 1_000_000
)

func decide(w Wallet, command Command) ([]Posted, error) {
	var event Posted
	switch c := command.(type) {
	case Deposit:
		event = Posted{Reason: "deposit", Cents: c.Cents}
	case Withdraw:
		event = Posted{Reason: "withdrawal", Cents: -c.Cents}
	case Transfer:
		event = Posted{Reason: "transfer", Cents: -c.Cents, To: c.To}
	}
	switch {
	case command.amount() <= 0:
		return nil, ErrAmount
	case event.Cents < -w.Balance:
		return nil, ErrFunds
	case event.Cents > max(maxBalance-w.Balance, 0):
		return nil, ErrLimit
	}
	return []Posted{event}, nil
}

func evolve(w Wallet, e Posted) Wallet { return Wallet{w.Balance + e.Cents} }

// messages credits the recipient of a transfer, or refunds the sender if that is rejected.
func messages(_ string, e Posted) []goferry.Message[Command, Posted] {
	if e.Reason != "transfer" {
		return nil
	}
	refund := Posted{Reason: "refund", Cents: -e.Cents}
	return []goferry.Message[Command, Posted]{{To: e.To, Command: Deposit{-e.Cents}, IfRejected: []Posted{refund}}}
}

func definition() goferry.Definition[Wallet, Command, Posted] {
	wallet := goferry.Define("wallet", decide, evolve)
	wallet.Commands = map[string]Command{"deposit": Deposit{}, "withdraw": Withdraw{}, "transfer": Transfer{}}
	wallet.Messages = messages
	return wallet
}
