package main

import (
	"context"
	"time"

	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/examples/internal/demo"
	"github.com/goferry/goferry/examples/internal/ledger"
)

const (
	viewName = "the row view"
	intro    = "Clients book entries to accounts, and a view gets one row per entry, but throttles one row in nine and goes down for a while.\n" +
		"This run shows that bookings continue, and that every entry gets exactly one row in the end."
)

func init() { write.Fold.Retry = retry.Tap(demo.CountRetry) }

// build runs the pipeline of main.go on a store with faults.
func build(ctx context.Context, o demo.Options) (demo.Parts, error) {
	disk, end, err := demo.OpenRows(ctx, o.Store, rows, Entry.id, upgrade)
	if err != nil {
		return demo.Parts{}, err
	}
	f := faults.New(plan(o))
	store := faults.Rows(f, disk)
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
		Break: func() { f.Break(faults.Put) },
		Check: func(ctx context.Context, account string, now ledger.Statement, told *ledger.Audit) error {
			stored, err := disk.Rows(ctx, account)
			if err != nil {
				return err
			}
			entries := make([]ledger.Entry, len(stored))
			for i, e := range stored {
				entries[i] = ledger.Entry(e)
			}
			return told.CheckRows(now, entries)
		},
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
		a.New = append(a.New, Entry(e)) // Any of them may still lack its row.
	}
	return a
}

// plan makes the store slow, throttles one row in nine, and now and then loses a reply.
func plan(o demo.Options) faults.Plan {
	slow := faults.Mix{Latency: faults.Latency{Min: time.Millisecond, Max: 3 * time.Millisecond}}
	rough := slow
	rough.Lost = faults.Rate{P: 0.01}
	throttled := faults.Mix{Throttle: faults.Rate{N: 1, M: 9}, Lost: faults.Rate{P: 0.01}}
	return faults.Plan{Seed: o.Seed, Read: slow, Commit: rough, Put: throttled, Clear: slow}
}
