// Projectedrows books entries to accounts, and keeps one row per entry as their view. The view rejects one
// write in nine, and is down for a second: bookings continue, and the missing rows are written later.
//
// Duplicates of any age are found in the rows, so an entry costs the same however long its account's history is.
// In return, bookings fail while the rows cannot be read, and deleting a row forgets its ID. Package outbox is
// this pipeline ready made, and also bounds the rows that wait during an outage.
//
// This file is the whole pipeline: copy it with step_test.go and example_test.go, which shows how your own main
// calls Start, Book and Close. Leave demo.go, which has the demo's main, its faults and its checks.
package main

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/backends"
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

// Row is a booked entry in the view. It has all that a duplicate must be told.
type Row struct {
	ID      string `json:"id"`
	Account string `json:"account"`
	Cents   int64  `json:"cents"`
	Number  int    `json:"n"`
}

func (r Row) id() string       { return r.ID }
func (r Row) receipt() Receipt { return Receipt{Number: r.Number, Cents: r.Cents} }

// Account is the body of a key's record.
type Account struct {
	Statement Statement      `json:"statement"`
	Outbox    []Row          `json:"outbox"` // The rows that are not known to be in the view.
	Found     map[string]Row `json:"-"`      // The rows that readFor has found in the view, by ID.
}

// Record is an Account with its version and its pending marker.
type Record = backends.Record[Account]

// Store keeps records, and a view of one row per entry. On SQLite, make one with
//
//	durable.NewRows[string](db.Kind("accounts"), rows, Row.id)
type Store interface {
	backends.RowStore[string, Account, string, Row]
	Find(ctx context.Context, account string, ids []string) (map[string]Row, error)
}

// read returns a record without the rows that have been written. Keeping them until all are written would not
// do: a busy account nearly always has a throttled row, so its record would keep growing.
func read(store Store, ctx context.Context, account string) (Record, error) {
	record, err := store.Read(ctx, account)
	if err != nil || !record.Pending() {
		record.Body.Outbox = nil
		return record, err
	}

	missing, err := store.Missing(ctx, account, record)
	if err != nil {
		return Record{}, err
	}
	byID := maps.Collect(rows(record.Body))
	record.Body.Outbox = nil
	for _, id := range missing {
		record.Body.Outbox = append(record.Body.Outbox, byID[id])
	}
	return record, nil
}

// readFor reads a record, and then the rows of a batch's IDs. In the other order, a row that leaves the outbox
// between the two reads would be seen in neither, and its entry would be booked again.
func readFor(store Store, ctx context.Context, account string, ids []string) (Record, error) {
	record, err := read(store, ctx, account)
	if err != nil {
		return Record{}, err
	}
	record.Body.Found, err = store.Find(ctx, account, ids)
	return record, err
}

// book is the step: it applies one entry, or finds the receipt of a duplicate. It must be pure.
func book(a Account, e Entry) (next Account, answer Answer, changed bool) {
	if row, ok := a.Found[e.ID]; ok {
		return a, Answer{Receipt: row.receipt(), Duplicate: true}, false
	}
	if i := slices.IndexFunc(a.Outbox, func(row Row) bool { return row.ID == e.ID }); i >= 0 {
		return a, Answer{Receipt: a.Outbox[i].receipt(), Duplicate: true}, false
	}

	row := Row{ID: e.ID, Account: e.Account, Cents: e.Cents, Number: a.Statement.Entries}
	a.Statement = Statement{Entries: a.Statement.Entries + 1, Cents: a.Statement.Cents + e.Cents}
	a.Outbox = append(slices.Clip(a.Outbox), row) // Clipped, because records may share memory.
	return a, Answer{Receipt: row.receipt()}, true
}

// rows is the projection: it yields the rows of a record by their IDs.
func rows(a Account) iter.Seq2[string, Row] {
	return func(yield func(string, Row) bool) {
		for _, row := range a.Outbox {
			if !yield(row.ID, row) {
				return
			}
		}
	}
}

// unwritten returns the IDs of the whole outbox. It need not ask the store, because read has done that.
func unwritten(_ Store, _ context.Context, _ string, record Record) ([]string, error) {
	var ids []string
	for _, row := range record.Body.Outbox {
		ids = append(ids, row.ID)
	}
	return ids, nil
}

var (
	// retry says when a batch is tried again after a conflict or another transient error of the store.
	retry = schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))

	// commit reads an account, books a batch and writes the account back, unless it has changed meanwhile.
	commit = fold.New[*backends.Error](Entry.id, read, backends.Step(book), Store.Commit, retry).For(readFor)

	// write commits, and then writes the rows that are missing.
	write = projected.New(commit, Record.Pending, projected.Rows(backends.RowsOf(rows), unwritten, Store.Put, Store.Clear))
)

// Pipeline is the type of write.
type Pipeline = projected.ProjectedWrite[Store, *backends.Error, string, Entry, string, Record, Answer]

// Ledger is a running pipeline. It is safe for concurrent use.
type Ledger struct {
	lanes       *ferry.Ferry[string, Entry, projected.Outcome[*backends.Error, Answer]]
	stopSweeper context.CancelFunc
	sweeping    sync.WaitGroup
}

// Hooks are for your metrics and logs. They may be zero.
type Hooks struct {
	Lanes   ferry.Observer
	Sweeper func(*projected.Sweeper[string, string]) // It may change the sweeper before that starts.
}

// Start starts the lanes, which batch the entries of each account, and the sweeper, which finishes the
// projections that an outage or a crash has interrupted.
func Start(write Pipeline, store Store, hooks Hooks) *Ledger {
	sweeper := projected.NewSweeper(write, store, Store.PendingKeys)
	if hooks.Sweeper != nil {
		hooks.Sweeper(sweeper)
	}

	ctx, stop := context.WithCancel(context.Background())
	l := &Ledger{
		lanes:       ferry.PerKey(ferry.Config{Observer: hooks.Lanes, Values: ferry.NoValues}, Entry.key, write.Provide(store).Call),
		stopSweeper: stop,
	}
	l.sweeping.Go(func() { _ = sweeper.Run(ctx) }) // It returns only when ctx ends.
	return l
}

// Book books an entry, and reports whether its row is in the view yet. After an error the entry may be booked
// or not, so submit it again with the same ID.
func (l *Ledger) Book(ctx context.Context, e Entry) (answer Answer, inView bool, err error) {
	outcome, err := l.lanes.Submit(ctx, e)
	switch {
	case err != nil:
		return Answer{}, false, err
	case outcome.Status == projected.Committed:
		// The entry is durable, so this is a success. outcome.Err says why its row comes later.
		return outcome.Result, false, nil
	default: // projected.Projected
		return outcome.Result, true, nil
	}
}

// Close finishes the submitted entries, and stops the sweeper. The next start projects what is still pending.
func (l *Ledger) Close(ctx context.Context) error {
	err := l.lanes.Close(ctx)
	l.stopSweeper()
	l.sweeping.Wait()
	return err
}
