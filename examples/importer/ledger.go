package importer

import "github.com/goferry/goferry/outbox"

// Schema is the table for postgres.OpenTable.
const Schema = `
CREATE TABLE entry (
	account  bigint NOT NULL,
	id       text NOT NULL,
	cents    bigint NOT NULL CHECK (cents <> 0),
	balance  bigint NOT NULL,
	declined boolean NOT NULL,
	PRIMARY KEY (account, id)
)`

// Line is a deposit or a withdrawal.
//
// Its ID must be the same whenever the line is read or sent, and differ from that of the account's other lines. For a file that
// never changes, take its name and the line's number. For a topic, let the producer choose it, for example from an invoice's
// number and the position in that invoice. An offset changes when the producer resends, and repeats in a recreated topic.
type Line struct {
	Account, ID string
	Cents       int64
}

// Wallet is the state of an account.
type Wallet struct{ Balance int64 }

// Entry is the row of a line.
type Entry struct {
	Cents, Balance int64
	Declined       bool
}

// book rejects nothing. A rejection is not stored, so a restarted reader would decide it again, on a later balance.
//
// In an adopted table, a declined row must have zero cents, and an unknown account must be rejected. ../adopt/import_test.go
// has that step.
func book(w Wallet, line Line) (next Wallet, row Entry, rejection error) {
	declined := w.Balance+line.Cents < 0
	if !declined {
		w.Balance += line.Cents
	}
	return w, Entry{Cents: line.Cents, Balance: w.Balance, Declined: declined}, nil
}

// Write is the pipeline.
var Write = outbox.New(func(line Line) string { return line.ID }, book, outbox.Config{})
