// Package ledger is what the examples write: entries of accounts. The record of an account stays
// small however many entries it gets. Its view is a statement of the whole account, or one row per
// entry.
package ledger

import (
	"iter"
	"slices"

	"github.com/goferry/goferry/fold"
)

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

// Account is a record: what the entries add up to, and what is needed to recognize the last ones.
type Account struct {
	Statement Statement                    `json:"statement"`
	Recent    fold.Recent[string, Receipt] `json:"recent"`
	// New has the entries that may have no row yet. It is empty if the view is a statement.
	New []Entry `json:"new,omitempty"`
	// Imported has the receipts of the entries given to [Import]. It never changes.
	Imported map[string]Receipt `json:"imported,omitempty"`
}

// Window is how many entries an account recognizes when they are submitted again.
const Window = 1000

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

// Book books an entry, or finds the receipt of one that is booked already.
func Book(a Account, entry Entry) (Account, Answer, bool) {
	if receipt, ok := a.Recent.Find(entry.ID); ok {
		return a, Answer{receipt, true}, false
	}
	if receipt, ok := a.Imported[entry.ID]; ok {
		return a, Answer{receipt, true}, false
	}
	receipt := Receipt{a.Statement.Entries, entry.Cents}
	a.Statement = a.Statement.add(entry.Cents)
	a.Recent = a.Recent.Add(entry.ID, receipt, Window)
	return a, Answer{receipt, false}, true
}

// Import returns an account that has booked entries and recognizes all of them, even beyond the
// [Window], as the accounts of the first release did.
func Import(entries []Entry) Account {
	a := Account{Imported: make(map[string]Receipt, len(entries))}
	for number, entry := range entries {
		a.Imported[entry.ID] = Receipt{number, entry.Cents}
		a.Statement = a.Statement.add(entry.Cents)
	}
	return a
}

// BookRow is Book for a view of one row per entry.
func BookRow(a Account, entry Entry) (Account, Answer, bool) {
	a, answer, changed := Book(a, entry)
	if changed {
		// Clipped, because records may share memory: append must not write into what others read.
		a.New = append(slices.Clip(a.New), entry)
	}
	return a, answer, changed
}

// Forget returns the account without the entries of which rows are made.
func (a Account) Forget() Account {
	a.New = nil
	return a
}

// State returns the statement of an account.
func (a Account) State() Statement { return a.Statement }

// Rows yields the rows of the new entries by their identities.
func (a Account) Rows() iter.Seq2[string, Entry] {
	return func(yield func(string, Entry) bool) {
		for _, e := range a.New {
			if !yield(e.ID, e) {
				return
			}
		}
	}
}
