package perrow

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type entry struct {
	ID      string `json:"id"`
	Account string `json:"account"`
	Cents   int64  `json:"cents"`
}

func (e entry) id() string  { return e.ID }
func (e entry) key() string { return e.Account }

// newEntry returns an entry whose ID has the form of a random UUID.
func newEntry(account string) entry {
	id := fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", rand.Uint32(), rand.N(1<<16), rand.N(1<<16), rand.N(1<<16), rand.Uint64()>>16)
	return entry{ID: id, Account: account, Cents: 1234}
}

type statement struct {
	Entries int   `json:"entries"`
	Cents   int64 `json:"cents"`
}

type receipt struct {
	Number int   `json:"n" db:"n"`
	Cents  int64 `json:"c"`
}

func book(s statement, e entry) (statement, receipt, error) {
	return statement{Entries: s.Entries + 1, Cents: s.Cents + e.Cents}, receipt{Number: s.Entries, Cents: e.Cents}, nil
}

// ledger is an open contender.
type ledger struct {
	// book returns once the entry is durable and in the view.
	book func(context.Context, entry) error
	// bookAll does so for a batch of one key. The baseline needs none.
	bookAll func(ctx context.Context, key string, batch []entry) error
	// count returns the number of entries in the view.
	count func(context.Context) (int, error)
	close func() error
}

// preload books about so many entries, evenly to keys.
func (l ledger) preload(ctx context.Context, keys []string, entries int) error {
	return forEachKey(keys, func(key string) error {
		all := make([]entry, entries/len(keys))
		for i := range all {
			all[i] = newEntry(key)
		}

		for batch := range slices.Chunk(all, 1000) {
			if err := l.bookAll(ctx, key, batch); err != nil {
				return err
			}
		}
		return nil
	})
}

// eitherOf sends each entry to a random one of two ledgers on the same database, as a load balancer would.
func eitherOf(a, b ledger) ledger {
	both := []ledger{a, b}
	return ledger{
		book:  func(ctx context.Context, e entry) error { return both[rand.N(2)].book(ctx, e) },
		count: a.count,
		close: func() error { return errors.Join(a.close(), b.close()) },
	}
}

// forEachKey calls do for 64 keys at a time. With thousands of keys, one at a time would take longer than the round.
func forEachKey(keys []string, do func(key string) error) error {
	for some := range slices.Chunk(keys, 64) {
		errs := make([]error, len(some))
		var calls sync.WaitGroup
		for i, key := range some {
			calls.Go(func() { errs[i] = do(key) })
		}
		calls.Wait()

		if err := errors.Join(errs...); err != nil {
			return err
		}
	}
	return nil
}

// ledgerOf puts a ferry with the default settings in front of a pipeline. countKey counts the view of one key.
func ledgerOf[E error, O any](
	db engine, keys []string, write projected.Provided[E, string, entry, string, O], countKey func(context.Context, string) (int, error),
) ledger {
	lanes := ferry.PerKey(ferry.Config{}, entry.key, write.Call)
	return ledger{
		book: func(ctx context.Context, e entry) error {
			outcome, err := lanes.Submit(ctx, e)
			return errors.Join(err, outcome.Err)
		},
		bookAll: func(ctx context.Context, key string, batch []entry) error {
			_, err := write.Call(ctx, key, batch)
			return err
		},
		count: func(ctx context.Context) (int, error) {
			var sum atomic.Int64
			err := forEachKey(keys, func(key string) error {
				n, err := countKey(ctx, key)
				sum.Add(int64(n))
				return err
			})
			return int(sum.Load()), err
		},
		close: func() error { return errors.Join(lanes.Close(context.Background()), db.close()) },
	}
}

func countRows[Row any](rows func(context.Context, string) ([]Row, error)) func(context.Context, string) (int, error) {
	return func(ctx context.Context, key string) (int, error) {
		all, err := rows(ctx, key)
		return len(all), err
	}
}

func withOutbox(db engine, keys []string, config outbox.Config) ledger {
	store := outbox.OnEngine[receipt](db.Engine)
	l := ledgerOf(db, keys, outbox.New(entry.id, book, config).Provide(store), countRows(store.Rows))
	if db.pool != nil {
		l.count = countBy(db.pool, countOutbox) // A request for each of 100,000 keys would take longer than the round.
	}
	return l
}

// account is a record that detects its duplicates with a window.
type account struct {
	Statement statement                    `json:"statement"`
	Recent    fold.Recent[string, receipt] `json:"recent"`
	New       []entry                      `json:"new,omitempty"`
}

func bookInWindow(a account, e entry, window int) (account, receipt, bool) {
	r, duplicate := a.Recent.Find(e.ID)
	if duplicate {
		return a, r, false
	}

	a.Statement, r, _ = book(a.Statement, e)
	a.Recent = a.Recent.Add(e.ID, r, window)
	return a, r, true
}

var retry = schedule.Exponential(10 * time.Millisecond).Jittered().And(schedule.Recurs(10))

func withWindowAndRows(db engine, keys []string) ledger {
	type Store = backends.RowStore[string, account, string, entry]
	rows := func(a account) iter.Seq2[string, entry] {
		return func(yield func(string, entry) bool) {
			for _, e := range a.New {
				if !yield(e.ID, e) {
					return
				}
			}
		}
	}
	step := func(a account, e entry) (account, receipt, bool) {
		a.New = append(slices.Clip(a.New), e)
		return bookInWindow(a, e, 1000)
	}
	forget := func(a account) account { return account{Statement: a.Statement, Recent: a.Recent} }

	commit := fold.New[*backends.Error](entry.id, Store.Read, backends.StepForgetting(step, forget), Store.Commit, retry)
	write := projected.New(commit, backends.Record[account].Pending, projected.Rows(backends.RowsOf(rows), Store.Missing, Store.Put, Store.Clear))
	store := durable.NewRows[string](db.Engine, rows, entry.id)
	return ledgerOf(db, keys, write.Provide(store), countRows(store.Rows))
}

func withWholeRecord(db engine, keys []string) ledger {
	type Store = backends.ViewStore[string, account]
	step := func(a account, e entry) (account, receipt, bool) { return bookInWindow(a, e, 100) }

	commit := fold.New[*backends.Error](entry.id, Store.Read, backends.Step(step), Store.Commit, retry)
	write := projected.WholeRecord(commit, backends.Record[account].Pending, Store.Project)
	store := durable.New[string](db.Engine, func(a account) statement { return a.Statement })
	return ledgerOf(db, keys, write.Provide(store), func(ctx context.Context, key string) (int, error) {
		view, _, err := store.View(ctx, key)
		return view.Entries, err
	})
}
