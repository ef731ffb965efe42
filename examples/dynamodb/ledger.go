package main

import (
	"errors"
	"math"

	"github.com/goferry/goferry/outbox"
)

// posting is an input. A negative amount is a withdrawal.
type posting struct {
	Account string
	ID      string
	Cents   int64
	Memo    string
}

func (p posting) key() string { return p.Account }
func (p posting) id() string  { return p.ID }

// account is the state of a key.
type account struct {
	Balance int64 `json:"balance"`
	Lines   int64 `json:"lines"`
}

// line is the row of an accepted posting. Rows may arrive in any order, so Number gives their true one.
type line struct {
	Number  int64  `json:"number"`
	Cents   int64  `json:"cents"`
	Balance int64  `json:"balance"`
	Memo    string `json:"memo"`
}

var (
	errNoID     = errors.New("the posting has no ID")
	errFunds    = errors.New("insufficient funds")
	errOverflow = errors.New("the balance would overflow")
)

// post is the step.
func post(a account, p posting) (account, line, error) {
	switch {
	case p.ID == "": // The outbox would refuse it too, but as an error of the call.
		return a, line{}, errNoID
	case p.Cents < -a.Balance:
		return a, line{}, errFunds
	case p.Cents > math.MaxInt64-a.Balance:
		return a, line{}, errOverflow
	}

	a.Balance += p.Cents
	a.Lines++
	return a, line{Number: a.Lines, Cents: p.Cents, Balance: a.Balance, Memo: p.Memo}, nil
}

// The defaults suit DynamoDB: BatchGetItem takes 100 keys, and an outbox of 256 KiB fits into an item.
var (
	config = outbox.Config{}
	write  = outbox.New(posting.id, post, config)
)
