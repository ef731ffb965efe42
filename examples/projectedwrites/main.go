// Projectedwrites books entries to accounts, and keeps a statement of each account as its view. The view goes
// down for a while: bookings continue, and the sweeper catches the view up afterwards.
//
// This file is the whole pipeline: copy it, and write your own main. demo.go adds the faults and the checks.
package main

import (
	"context"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/examples/internal/demo"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// Entry is one booking. It is booked once per ID, however often it is submitted.
type Entry struct {
	ID      string `json:"id"`
	Account string `json:"account"`
	Cents   int64  `json:"cents"`
}

func (e Entry) id() string  { return e.ID }
func (e Entry) key() string { return e.Account }

// Statement is what the entries of an account add up to.
type Statement struct {
	Entries int   `json:"entries"`
	Cents   int64 `json:"cents"`
}

// Receipt says what was booked for an entry, and its number in the account, from 0.
type Receipt struct {
	Number int   `json:"n"`
	Cents  int64 `json:"c"`
}

// Answer is what a caller gets.
type Answer struct {
	Receipt
	Duplicate bool
}

// window is how many of its latest entries an account recognizes as duplicates.
const window = 1000

// Account is the record of one key.
type Account struct {
	Statement Statement                    `json:"statement"`
	Recent    fold.Recent[string, Receipt] `json:"recent"`
	Imported  map[string]Receipt           `json:"imported,omitempty"` // Only in files of the first release.
}

// book is the step: it applies one entry, or finds the receipt of a duplicate. It must be pure.
func book(a Account, e Entry) (next Account, answer Answer, changed bool) {
	receipt, booked := a.Recent.Find(e.ID)
	if !booked {
		receipt, booked = a.Imported[e.ID]
	}
	if booked {
		return a, Answer{Receipt: receipt, Duplicate: true}, false
	}

	receipt = Receipt{Number: a.Statement.Entries, Cents: e.Cents}
	a.Statement = Statement{Entries: a.Statement.Entries + 1, Cents: a.Statement.Cents + e.Cents}
	a.Recent = a.Recent.Add(e.ID, receipt, window)
	return a, Answer{Receipt: receipt}, true
}

// statement is the projection: it makes the view of a record. The store calls it in Project.
func statement(a Account) Statement { return a.Statement }

// Store keeps records, each with a view of one object. On SQLite, make one with
//
//	durable.New[string](db.Kind("accounts"), statement)
type Store = backends.ViewStore[string, Account]

var (
	retry = schedule.Exponential(10 * time.Millisecond).Jittered().And(schedule.Recurs(5))

	// commit reads an account, books a batch and writes the account back, unless it has changed meanwhile.
	commit = fold.New[*backends.Error](Entry.id, Store.Read, backends.Step(book), Store.Commit, retry)

	// write commits, and then writes the view.
	write = projected.WholeRecord(commit, backends.Record[Account].Pending, Store.Project)
)

// Outcome is an Answer with the status of the view: Projected if it has the entry, Committed if it will get it later.
type Outcome = projected.Outcome[*backends.Error, Answer]

// newLanes makes the ferry, which batches the entries of each account. Call its Submit, and Close it at shutdown.
func newLanes(store Store, observer ferry.Observer) *ferry.Ferry[string, Entry, Outcome] {
	return ferry.PerKey(ferry.Config{Observer: observer}, Entry.key, write.Provide(store).Call)
}

// sweep runs the sweeper, which finishes interrupted projections, until ctx ends. Give it a goroutine.
func sweep(ctx context.Context, store Store, onVisit func(string, projected.Projection[string], error)) error {
	sweeper := projected.NewSweeper(write, store, Store.PendingKeys)
	sweeper.Every, sweeper.MaxBackoff = schedule.Spaced(50*time.Millisecond), time.Second // The defaults are slower.
	sweeper.OnVisit = onVisit
	return sweeper.Run(ctx)
}

func main() { demo.Main(viewName, build) }
