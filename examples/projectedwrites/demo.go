package main

import (
	"context"
	"errors"
	"time"

	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/examples/internal/demo"
	"github.com/goferry/goferry/examples/internal/ledger"
	"github.com/goferry/goferry/ferry"
)

const (
	viewName = "the view"
	intro    = "Clients book entries to accounts, and each account has a view, its statement, which goes down for a while.\n" +
		"This run shows that bookings continue, that the view catches up by itself, and what batching gains."
)

func init() { write.Fold.Retry = retry.Tap(demo.CountRetry) }

// build runs the pipeline of main.go on a store with faults.
func build(ctx context.Context, o demo.Options) (demo.Parts, error) {
	disk, end, err := demo.OpenView(ctx, o.Store, statement, upgrade)
	if err != nil {
		return demo.Parts{}, err
	}
	f := faults.New(plan(o))
	store := faults.View(f, disk)
	lanes := newLanes(store, demo.Lanes.Observer)

	return demo.Parts{
		Intro: intro,
		Submit: func(ctx context.Context, e ledger.Entry) (demo.Outcome, error) {
			outcome, err := lanes.Submit(ctx, Entry(e))
			return forReport(outcome), err
		},
		Close: lanes.Close,
		Sweep: func(ctx context.Context) error { return sweep(ctx, store, demo.CountVisit) },
		Heal:  func() { f.Heal() },
		Disk:  disk,
		End:   end,
		Statement: func(ctx context.Context, account string) (ledger.Statement, error) {
			record, err := disk.Read(ctx, account)
			return ledger.Statement(record.Body.Statement), err
		},
		Break: func() { f.Break(faults.Project) },
		Check: func(ctx context.Context, account string, now ledger.Statement, _ *ledger.Audit) error {
			shown, _, err := disk.View(ctx, account)
			if err != nil {
				return err
			}
			return ledger.CheckStatement(now, ledger.Statement(shown))
		},
		Trial: newTrial,
	}, nil
}

// newTrial runs the same pipeline on a new store that is as slow but has no faults.
func newTrial(ctx context.Context, o demo.Options, countCall func()) (demo.Trial, error) {
	disk, end, err := demo.OpenView(ctx, o.Store, statement, upgrade)
	if err != nil {
		return demo.Trial{}, err
	}
	f := faults.New(faults.Plan{Seed: o.Seed, Read: slow, Commit: slow, Project: slow, Hook: func(faults.Event) { countCall() }})
	store := faults.View(f, disk)
	lanes, direct := newLanes(store, ferry.Observer{}), write.Provide(store)

	return demo.Trial{
		WithLanes: func(ctx context.Context, e ledger.Entry) error {
			_, err := lanes.Submit(ctx, Entry(e))
			return err
		},
		WithoutLanes: func(ctx context.Context, e ledger.Entry) error {
			_, err := direct.Call(ctx, e.Account, []Entry{Entry(e)})
			return err
		},
		End: func() error { return errors.Join(lanes.Close(ctx), end()) },
	}, nil
}

// forReport converts an outcome to the type that all examples report.
func forReport(o Outcome) demo.Outcome {
	answer := ledger.Answer{Receipt: ledger.Receipt(o.Result.Receipt), Replay: o.Result.Duplicate}
	return demo.Outcome{Status: o.Status, Result: answer, Err: o.Err}
}

// upgrade converts an account of the first release, which kept all entries and so recognized all of them.
func upgrade(entries []ledger.Entry) Account {
	a := Account{Imported: map[string]Receipt{}}
	for number, e := range entries {
		a.Imported[e.ID] = Receipt{Number: number, Cents: e.Cents}
		a.Statement = Statement{Entries: number + 1, Cents: a.Statement.Cents + e.Cents}
	}
	return a
}

var slow = faults.Mix{Latency: faults.Latency{Min: time.Millisecond, Max: 3 * time.Millisecond}}

// plan makes the store slow, and now and then throttles a write, delays it or loses its reply.
func plan(o demo.Options) faults.Plan {
	rough := slow
	rough.Throttle, rough.Lost, rough.Late = faults.Rate{P: 0.02}, faults.Rate{P: 0.01}, faults.Rate{P: 0.005}
	return faults.Plan{Seed: o.Seed, Read: slow, Commit: rough, Project: rough}
}
