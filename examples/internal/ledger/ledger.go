// Package ledger has the entries of accounts that the examples write, their pipeline on logs, and the checks
// that nothing was lost or duplicated.
package ledger

// Entry is one booking, and also its row in a view of rows.
type Entry struct {
	ID      string `json:"id"`
	Account string `json:"account"`
	Cents   int64  `json:"cents"`
}

// Ident is the identity of an entry: an entry is booked once, however often it is submitted.
func (e Entry) Ident() string { return e.ID }

// Key is what is written one batch at a time.
func (e Entry) Key() string { return e.Account }

// Statement is the view of a whole account.
type Statement struct {
	Entries int   `json:"entries"`
	Cents   int64 `json:"cents"`
}

// add returns s with one more entry.
func (s Statement) add(cents int64) Statement { return Statement{s.Entries + 1, s.Cents + cents} }

// Receipt is what was booked for an entry, and as which one of its account, from 0.
type Receipt struct {
	Number int   `json:"n"`
	Cents  int64 `json:"c"`
}

// Answer is what a caller is told of an entry.
type Answer struct {
	Receipt
	Replay bool // It had been booked before.
}
