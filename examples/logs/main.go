// Logs writes entries of accounts through lanes into a store that keeps them one by one, so that
// the last entry of an account costs what its first did: try -keys 1 -entries 100000. Each log has
// two views elsewhere, a row for each entry and a statement of the whole account, which go down for
// a while. In the end every entry is in the log once, and has one row, and every statement equals
// its log.
//
// This file needs the demos' internal packages. To start a program of your own, copy example_test.go.
package main

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/examples/internal/demo"
	"github.com/goferry/goferry/examples/internal/ledger"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// Store is whatever keeps logs, and beside them whatever keeps their views.
type Store struct {
	ledger.Logs
	Views ledger.Views
}

var retry = schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10)).Tap(demo.CountRetry)

// The pipeline: commit entries to their account's log, then bring both views up to date.
var (
	rows      = projected.Tail("rows", Store.putRows)
	statement = projected.StateView("statement", Store.putStatement)
	views     = projected.Views(rows, statement)
	write     = projected.OnLogs(ledger.Entry.Ident, ledger.BookInLog, ledger.Booked, retry, views)
)

// putRows writes a row for each entry that has none.
func (s Store) putRows(ctx context.Context, account string, entries []backends.At[string, int64]) []error {
	rows := make([]ledger.Entry, len(entries))
	for i, at := range entries {
		rows[i] = ledger.Entry{ID: at.ID, Account: account, Cents: at.Entry}
	}
	return s.Views.Put(ctx, account, rows)
}

// putStatement writes a statement unless a later one is there. Its version is its number of
// entries.
func (s Store) putStatement(ctx context.Context, account string, now ledger.Statement, _ int64) error {
	return ledger.PutStatement(ctx, s.Views, account, now)
}

func main() { demo.Main("the views' store", build) }

// build puts the parts together: the stores behind their faults, the lanes in front of the
// pipeline, and the sweeper.
func build(ctx context.Context, o demo.Options) (demo.Parts, error) {
	disk, end, err := demo.OpenLogs(ctx, o.Store)
	if err != nil {
		return demo.Parts{}, err
	}
	disk.Pending = func(ctx context.Context) iter.Seq2[string, error] {
		return views.PendingKeys(Store{disk.Logs, disk.Views}, ctx)
	}
	f, elsewhere := faults.New(plan(o)), faults.New(plan(o))
	store := Store{faults.Logs(f, disk.Logs), faults.Rows(elsewhere, disk.Views)}
	if err := views.Register(store, ctx); err != nil {
		return demo.Parts{}, errors.Join(err, end())
	}
	lanes := ferry.PerKey(demo.Lanes, ledger.Entry.Key, write.Provide(store).Call)
	return demo.Parts{
		Intro: "Clients book entries to logs, whose two views are in another store that goes down for a while.\n" +
			"This run shows that bookings continue, and that both views catch up by themselves.",
		Statement: disk.Statement,
		Submit:    lanes.Submit,
		Close:     lanes.Close,
		Sweep:     demo.Sweep(projected.NewSweeper(write, store, views.PendingKeys)),
		Break:     func() { elsewhere.Break() },
		Heal:      func() { elsewhere.Heal() },
		Disk:      disk,
		End:       end,
		Check: func(ctx context.Context, account string, now ledger.Statement, told *ledger.Audit) error {
			shown, err := disk.Views.Read(ctx, account)
			if err != nil {
				return err
			}
			rows, err := disk.Views.Rows(ctx, account)
			if err != nil {
				return err
			}
			return errors.Join(ledger.CheckStatement(now, shown.Body), told.CheckRows(now, rows))
		},
	}, nil
}

// plan is the usual weather of both stores: slow, and now and then throttled or with an answer
// lost.
func plan(o demo.Options) faults.Plan {
	slow := faults.Mix{Latency: faults.Latency{Min: time.Millisecond, Max: 3 * time.Millisecond}}
	rough := slow
	rough.Throttle, rough.Lost, rough.Late = faults.Rate{P: 0.02}, faults.Rate{P: 0.01}, faults.Rate{P: 0.005}
	return faults.Plan{Seed: o.Seed, Read: slow, Commit: rough, Put: slow}
}
