package main

import (
	"context"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/examples/internal/demo"
	"github.com/goferry/goferry/examples/internal/ledger"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

const (
	viewName = "the view"
	intro    = "Clients book entries to accounts, and each account has a view, its statement, which goes down for a while.\n" +
		"This run shows that bookings continue, that the view catches up by itself, and what batching gains."
	windowCost = "An account recognizes duplicates by a window of its last IDs, and every commit decodes and rewrites them all.\n" +
		"The pipeline in examples/projectedwrites/main.go keeps %d. Only the demo's clients get a window of %d, so that a later\n" +
		"run can repeat their entries, and answers slow down while it fills. The examples projectedrows and logs need no window."
	readNext = "Read examples/projectedwrites/main.go next, which has this pipeline."
)

// demoWindow replaces the window of main.go. A run with -store sqlite:FILE may submit the entries of an earlier run
// again, long after a client would have retried, and existing files hold this many IDs per account. With many
// clients on few accounts, the entries that they send twice can also be older than main.go allows.
//
// The demo therefore does not test the window of main.go. fullsize_test.go does.
const demoWindow = 1000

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
		Note:     fmt.Sprintf(windowCost, window, demoWindow),
		ReadNext: readNext,
		Submit:   l.submit,
		Close:    l.Close,
		Heal:     func() { f.Heal() },
		Disk:     disk,
		End:      end,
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
	disk, end, err := demo.OpenView(ctx, o.Store, statement)
	if err != nil {
		return demo.Trial{}, err
	}
	f := faults.New(faults.Plan{Seed: o.Seed, Read: slow, Commit: slow, Project: slow, Hook: func(faults.Event) { countCall() }})
	return demo.NewTrial(ctx, write.Provide(faults.View(f, disk)).Call, end), nil
}

// forDemo returns a copy of write that counts its retries, and recognizes the entries in demoWindow.
func forDemo() Pipeline {
	w := write
	w.Fold.Retry = demoRetry.Tap(demo.CountRetry)
	w.Fold.Step = backends.Step(bookInDemoWindow)
	return w
}

// bookInDemoWindow is book, except that the account keeps demoWindow IDs.
func bookInDemoWindow(a Account, e Entry) (next Account, answer Answer, changed bool) {
	recent := a.Recent
	if _, isDuplicate := recent.Find(e.ID); isDuplicate {
		return book(a, e)
	}

	a.Recent = fold.Recent[string, Receipt]{} // Otherwise book would spend its time on cutting the window.
	next, answer, changed = book(a, e)
	next.Recent = recent.Add(e.ID, answer.Receipt, demoWindow)
	return next, answer, changed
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
