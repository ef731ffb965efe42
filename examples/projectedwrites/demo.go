package main

import (
	"context"
	"time"

	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/examples/internal/demo"
	"github.com/goferry/goferry/examples/internal/ledger"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

const (
	viewName = "the view"
	intro    = "Clients book entries to accounts, and each account has a view, its statement, which goes down for a while.\n" +
		"This run shows that bookings continue, that the view catches up by itself, and what batching gains."
	logCost = "An account keeps all its entries, and every commit decodes and rewrites them, so answers slow down as it grows.\n" +
		"The examples projectedrows and logs cost the same at any length."
	readNext = "Read examples/projectedwrites/main.go next, which has this pipeline."
)

// demoRetry gives up sooner than the retry of main.go, which would outlast the short outage and leave the sweeper no work.
var demoRetry = schedule.Exponential(10 * time.Millisecond).Jittered().And(schedule.Recurs(5))

func main() { demo.Main(viewName, build) }

// build runs the pipeline of main.go on a store with faults.
func build(ctx context.Context, o demo.Options) (demo.Parts, error) {
	disk, end, err := demo.OpenView(ctx, o.Store, statement)
	if err != nil {
		return demo.Parts{}, err
	}
	f := faults.New(plan(o))
	store := faults.View(f, disk)
	l := Start(forDemo(), store, Hooks{Lanes: demo.Lanes.Observer, Sweeper: demo.TuneSweeper})

	return demo.Parts{
		Intro:    intro,
		Note:     logCost,
		ReadNext: readNext,
		Submit:   l.submit,
		Close:    l.Close,
		Heal:     func() { f.Heal() },
		Disk:     disk,
		End:      end,
		Statement: func(ctx context.Context, account string) (ledger.Statement, error) {
			record, err := disk.Read(ctx, account)
			return ledger.Statement(statement(record.Body)), err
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
	disk, end, err := demo.OpenView(ctx, o.Store, statement)
	if err != nil {
		return demo.Trial{}, err
	}
	f := faults.New(faults.Plan{Seed: o.Seed, Read: slow, Commit: slow, Project: slow, Hook: func(faults.Event) { countCall() }})
	return demo.NewTrial(ctx, write.Provide(faults.View(f, disk)).Call, end), nil
}

// forDemo returns a copy of write that counts its retries.
func forDemo() Pipeline {
	w := write
	w.Fold.Retry = demoRetry.Tap(demo.CountRetry)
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
	return faults.Plan{Seed: o.Seed, Read: slow, Commit: rough, Project: rough, Hook: o.CountViewWrite}
}
