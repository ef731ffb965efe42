package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/examples/internal/demo"
	"github.com/goferry/goferry/examples/internal/ledger"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/projected"
)

const (
	viewName = "the view"
	intro    = "Clients book entries to accounts, and each account has a view, its statement, which goes down for a while.\n" +
		"This run shows that bookings continue, that the view catches up by itself, and what batching gains."
	windowCost = "Answers get slower until the windows are full: an account's record keeps its last %d IDs to recognize duplicates,\n" +
		"and every commit decodes and rewrites them all. The examples projectedrows and logs need no window."
)

func main() { demo.Main(viewName, build) }

// build runs the pipeline of main.go on a store with faults.
func build(ctx context.Context, o demo.Options) (demo.Parts, error) {
	disk, archive, end, err := demo.OpenView(ctx, o.Store, statement)
	if err != nil {
		return demo.Parts{}, err
	}
	f := faults.New(plan(o))
	store := faults.View(f, disk)
	l := Start(forDemo(archive), store, Hooks{Lanes: demo.Lanes.Observer, OnVisit: demo.CountVisit})

	return demo.Parts{
		Intro:  intro,
		Note:   fmt.Sprintf(windowCost, window),
		Submit: l.submit,
		Close:  l.Close,
		Heal:   func() { f.Heal() },
		Disk:   disk,
		End:    end,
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
	disk, _, end, err := demo.OpenView(ctx, o.Store, statement)
	if err != nil {
		return demo.Trial{}, err
	}
	f := faults.New(faults.Plan{Seed: o.Seed, Read: slow, Commit: slow, Project: slow, Hook: func(faults.Event) { countCall() }})
	store := faults.View(f, disk)
	direct := write.Provide(store)
	lanes := ferry.PerKey(ferry.Config{}, Entry.key, direct.Call) // Without a sweeper, whose calls would be counted.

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

// forDemo returns a copy of write that counts its retries, and recognizes the entries that are in archive.
func forDemo(archive demo.Archive) Pipeline {
	w := write
	w.Fold.Retry = retry.Tap(demo.CountRetry)
	w.Fold.Step = func(record Record, e Entry) (Record, Answer, bool) {
		if receipt, ok := archive.Find(e.Account, e.ID); ok {
			return record, Answer{Receipt: Receipt(receipt), Duplicate: true}, false
		}
		return write.Fold.Step(record, e)
	}
	return w
}

// submit books an entry, with the types that all examples report.
func (l *Ledger) submit(ctx context.Context, e ledger.Entry) (demo.Outcome, error) {
	answer, inView, err := l.Book(ctx, Entry(e))
	if err != nil {
		return demo.Outcome{}, err
	}

	status := projected.Committed
	if inView {
		status = projected.Projected
	}
	return demo.Outcome{Status: status, Result: ledger.Answer{Receipt: ledger.Receipt(answer.Receipt), Replay: answer.Duplicate}}, nil
}

var slow = faults.Mix{Latency: faults.Latency{Min: time.Millisecond, Max: 3 * time.Millisecond}}

// plan makes the store slow, and now and then throttles a write, delays it or loses its reply.
func plan(o demo.Options) faults.Plan {
	rough := slow
	rough.Throttle, rough.Lost, rough.Late = faults.Rate{P: 0.02}, faults.Rate{P: 0.01}, faults.Rate{P: 0.005}
	return faults.Plan{Seed: o.Seed, Read: slow, Commit: rough, Project: rough}
}
