package main

import (
	"context"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/examples/internal/demo"
	"github.com/goferry/goferry/examples/internal/ledger"
	"github.com/goferry/goferry/projected"
)

const (
	viewName = "the row view"
	intro    = "Clients book entries to accounts, and a view gets one row per entry. The view rejects one write in nine, and goes down once.\n" +
		"This run shows that bookings continue, that every entry gets exactly one row in the end, and what batching gains."
	readNext = "This pipeline is wired by hand, in examples/projectedrows/main.go.\n" +
		"Read examples/outbox/main.go next, which uses the same design ready made."
)

func main() { demo.Main(viewName, build) }

// build runs the pipeline of main.go on a store with faults.
func build(ctx context.Context, o demo.Options) (demo.Parts, error) {
	disk, end, err := demo.OpenRows(ctx, o.Store, rows, Row.id)
	if err != nil {
		return demo.Parts{}, err
	}
	f := faults.New(plan(o))
	store := faultyStore{faults.Rows(f, disk), disk}
	l := Start(forDemo(), store, Hooks{Lanes: demo.Lanes.Observer, Sweeper: demo.TuneSweeper})

	return demo.Parts{
		Intro:    intro,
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
		Break: func() { f.Break(faults.Put) },
		Check: func(ctx context.Context, account string, now ledger.Statement, told *ledger.Audit) error {
			stored, err := disk.Rows(ctx, account)
			if err != nil {
				return err
			}
			entries := make([]ledger.Entry, len(stored))
			for i, row := range stored {
				entries[i] = ledger.Entry{ID: row.ID, Account: row.Account, Cents: row.Cents}
			}
			return told.CheckRows(now, entries)
		},
		Trial: newTrial,
	}, nil
}

// newTrial runs the same pipeline on a new store that is as slow but has no faults.
func newTrial(ctx context.Context, o demo.Options, countCall func()) (demo.Trial, error) {
	disk, end, err := demo.OpenRows(ctx, o.Store, rows, Row.id)
	if err != nil {
		return demo.Trial{}, err
	}

	f := faults.New(faults.Plan{Seed: o.Seed, Read: slow, Commit: slow, Clear: slow, Hook: func(event faults.Event) {
		if event.Op != faults.Put {
			countCall()
		}
	}})
	store := countedStore{faultyStore{faults.Rows(f, disk), disk}, countCall}
	return demo.NewTrial(ctx, write.Provide(store).Call, end), nil
}

// countedStore counts the calls that the hook of a plan cannot: it does not see Find, and sees Put once for each row.
type countedStore struct {
	Store
	countCall func()
}

func (s countedStore) Find(ctx context.Context, account string, ids []string) (map[string]Row, error) {
	s.countCall()
	return s.Store.Find(ctx, account, ids)
}

func (s countedStore) Put(ctx context.Context, account string, rows []Row) []error {
	s.countCall()
	return s.Store.Put(ctx, account, rows)
}

// faultyStore adds Find, which has no faults, to the store that [faults.Rows] returns.
type faultyStore struct {
	backends.RowStore[string, Account, string, Row]
	disk Store
}

func (s faultyStore) Find(ctx context.Context, account string, ids []string) (map[string]Row, error) {
	return s.disk.Find(ctx, account, ids)
}

// forDemo returns a copy of write that counts its retries.
func forDemo() Pipeline {
	w := write
	w.Fold.Retry = retry.Tap(demo.CountRetry)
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

// plan makes the store slow, throttles one row in nine, and now and then loses a reply.
func plan(o demo.Options) faults.Plan {
	rough := slow
	rough.Lost = faults.Rate{P: 0.01}
	throttled := faults.Mix{Throttle: faults.Rate{N: 1, M: 9}, Lost: faults.Rate{P: 0.01}}
	return faults.Plan{Seed: o.Seed, Read: slow, Commit: rough, Put: throttled, Clear: slow, Hook: o.CountViewWrite}
}
