// Projectedwrites books entries to accounts, and keeps a statement of each account as its view. The view goes
// down for a while: bookings continue, and the sweeper catches the view up afterwards.
//
// An account keeps all its entries, so it recognizes a duplicate of any age. Every commit rewrites them, which suits
// accounts of up to some hundred entries. For longer histories, use package outbox or a log.
//
// This file is the whole pipeline: copy it with step_test.go and example_test.go, which shows how your own main
// calls Start, Book and Close. Leave demo.go, which has the demo's main, its faults and its checks.
package main

import (
	"context"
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

// Line is a booked entry. Its position in the log is its number.
type Line struct {
	ID    string `json:"id"`
	Cents int64  `json:"cents"`
}

// Account is the body of a key's record.
type Account struct {
	Log []Line `json:"log"`
}

// Record is an Account with its version and its pending marker.
type Record = backends.Record[Account]

// book is the step: it applies one entry, or finds the receipt of a duplicate. It must be pure.
func book(a Account, e Entry) (next Account, answer Answer, changed bool) {
	if i := slices.IndexFunc(a.Log, func(line Line) bool { return line.ID == e.ID }); i >= 0 {
		return a, Answer{Receipt: Receipt{Number: i, Cents: a.Log[i].Cents}, Duplicate: true}, false
	}

	receipt := Receipt{Number: len(a.Log), Cents: e.Cents}
	a.Log = append(slices.Clip(a.Log), Line{ID: e.ID, Cents: e.Cents}) // Clipped, because records may share memory.
	return a, Answer{Receipt: receipt}, true
}

// statement is the projection: it makes the view of a record. The store calls it in Project.
func statement(a Account) Statement {
	s := Statement{Entries: len(a.Log)}
	for _, line := range a.Log {
		s.Cents += line.Cents
	}
	return s
}

// Store keeps records, each with a view of one object. On SQLite, make one with
//
//	durable.New[string](db.Kind("accounts"), statement)
type Store = backends.ViewStore[string, Account]

var (
	// retry says when a batch is tried again after a conflict or another transient error of the store.
	retry = schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))

	// commit reads an account, books a batch and writes the account back, unless it has changed meanwhile.
	commit = fold.New[*backends.Error](Entry.id, Store.Read, backends.Step(book), Store.Commit, retry)

	// write commits, and then writes the view.
	write = projected.WholeRecord(commit, Record.Pending, Store.Project)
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

// Book books an entry, and reports whether the view includes it yet. After an error the entry may be booked
// or not, so submit it again with the same ID.
func (l *Ledger) Book(ctx context.Context, e Entry) (answer Answer, inView bool, err error) {
	outcome, err := l.lanes.Submit(ctx, e)
	switch {
	case err != nil:
		return Answer{}, false, err
	case outcome.Status == projected.Committed:
		// The entry is durable, so this is a success. outcome.Err says why the view is behind.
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
