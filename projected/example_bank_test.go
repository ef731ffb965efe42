package projected_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type Deposit struct {
	ID    string
	Cents int
}

func (d Deposit) Ident() string { return d.ID }

// Account is the record.
type Account struct {
	Version int      // changes with every write of the record
	Stale   bool     // the marker
	IDs     []string // the deposits so far
	Balance int
}

func (a Account) Pending() bool { return a.Stale }

// credit is the step. It answers with the deposit's number.
func credit(a Account, d Deposit) (next Account, number int, changed bool) {
	if i := slices.Index(a.IDs, d.ID); i >= 0 {
		return a, i + 1, false // A duplicate gets the same answer as before.
	}
	a.IDs = append(slices.Clip(a.IDs), d.ID)
	a.Balance += d.Cents
	a.Stale = true // The view lacks this deposit.
	return a, len(a.IDs), true
}

// Document is what the search index has for an account.
type Document struct{ Version, Balance int }

// Bank stands for two systems that share no transaction: a database of accounts, and a search index.
type Bank struct {
	mu        sync.Mutex
	accounts  map[string]Account  // guarded by mu
	index     map[string]Document // guarded by mu
	indexDown bool                // guarded by mu
}

func (b *Bank) Read(_ context.Context, name string) (Account, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	return b.accounts[name], nil
}

func (b *Bank) Write(_ context.Context, name string, read, next Account) (Account, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.accounts[name].Version != read.Version {
		return Account{}, errors.New("the account has changed")
	}
	next.Version = read.Version + 1
	b.accounts[name] = next
	return next, nil
}

// Project writes the view, and then clears the marker.
func (b *Bank) Project(ctx context.Context, name string, a Account) error {
	if err := b.indexIfNewer(ctx, name, a.Version, a.Balance); err != nil {
		return err
	}
	return b.clearIfUnchanged(ctx, name, a.Version)
}

// indexIfNewer writes the balance, unless the index has this version or a later version.
func (b *Bank) indexIfNewer(_ context.Context, name string, version, balance int) error {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.indexDown {
		return errors.New("the index is down")
	}
	if version > b.index[name].Version {
		b.index[name] = Document{Version: version, Balance: balance}
	}
	return nil
}

// clearIfUnchanged clears the marker, unless the account has been written since it had this version.
// That is no error: the marker then belongs to a later commit.
func (b *Bank) clearIfUnchanged(_ context.Context, name string, version int) error {
	b.mu.Lock()
	defer b.mu.Unlock()

	a := b.accounts[name]
	if a.Version == version {
		a.Version++
		a.Stale = false
		b.accounts[name] = a
	}
	return nil
}

// PendingKeys stands for a query such as SELECT name FROM accounts WHERE stale.
func (b *Bank) PendingKeys(context.Context) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		b.mu.Lock()
		accounts := maps.Clone(b.accounts)
		b.mu.Unlock()

		for name, a := range accounts {
			if a.Pending() && !yield(name, nil) {
				return
			}
		}
	}
}

var (
	depositRetry  = schedule.Exponential(10 * time.Millisecond).Jittered().And(schedule.Recurs(3))
	depositCommit = fold.New[error](Deposit.Ident, (*Bank).Read, credit, (*Bank).Write, depositRetry)
	depositWrite  = projected.WholeRecord(depositCommit, Account.Pending, (*Bank).Project)
)

// This is the program of the package comment. A deposit arrives while the search index is down, and a
// sweeper brings the index up to date afterwards.
func ExampleWholeRecord() {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	bank := &Bank{accounts: map[string]Account{}, index: map[string]Document{}}
	deposit := func(d Deposit) {
		outcomes, err := depositWrite.Provide(bank).Call(ctx, "ann", []Deposit{d})
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%v: the account has %d, the index %d\n",
			outcomes[0].Status, bank.accounts["ann"].Balance, bank.index["ann"].Balance)
	}

	deposit(Deposit{"a", 100})
	bank.indexDown = true
	deposit(Deposit{"b", 50})
	bank.indexDown = false

	sweeper := projected.NewSweeper(depositWrite, bank, (*Bank).PendingKeys)
	sweeper.OnVisit = func(string, projected.Projection[string], error) { stop() } // One visit is enough here.
	_ = sweeper.Run(ctx)
	fmt.Println("swept: the index has", bank.index["ann"].Balance)
	// Output:
	// projected: the account has 100, the index 100
	// committed: the account has 150, the index 100
	// swept: the index has 150
}
