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

type (
	Event     interface{ change() int64 }
	Deposited struct{ Cents int64 }
	Withdrawn struct{ Cents int64 }
	Refunded  struct{ Cents int64 }
	Sent      struct {
		To    string
		Cents int64
	}
)

func (e Deposited) change() int64 { return e.Cents }
func (e Withdrawn) change() int64 { return -e.Cents }
func (e Refunded) change() int64  { return e.Cents }
func (e Sent) change() int64      { return -e.Cents }

const (
	ErrAmount = goferry.Rejection("the amount must be positive")
	ErrFunds  = goferry.Rejection("insufficient funds")
	ErrLimit  = goferry.Rejection("balance limit exceeded")

	maxBalance = 1_000_000
)

func decide(w Wallet, command Command) ([]Event, error) {
	var event Event
	switch c := command.(type) {
	case Deposit:
		event = Deposited(c)
	case Withdraw:
		event = Withdrawn(c)
	case Transfer:
		event = Sent(c)
	}

	switch {
	case command.amount() <= 0:
		return nil, ErrAmount
	case event.change() < -w.Balance:
		return nil, ErrFunds
	case event.change() > max(maxBalance-w.Balance, 0):
		return nil, ErrLimit
	}

	return []Event{event}, nil
}

func evolve(w Wallet, e Event) Wallet { return Wallet{w.Balance + e.change()} }

func messages(_ string, event Event) []goferry.Message[Command, Event] {
	e, ok := event.(Sent)
	if !ok {
		return nil
	}

	return []goferry.Message[Command, Event]{{To: e.To, Command: Deposit{e.Cents}, IfRejected: []Event{Refunded{e.Cents}}}}
}

func definition() goferry.Definition[Wallet, Command, Event] {
	wallet := goferry.Define("wallet", decide, evolve)
	wallet.Commands = map[string]Command{"deposit": Deposit{}, "withdraw": Withdraw{}, "transfer": Transfer{}}
	wallet.Events = map[string]Event{"deposited": Deposited{}, "withdrawn": Withdrawn{}, "refunded": Refunded{}, "sent": Sent{}}
	wallet.Messages = messages

	return wallet
}
