package adopt

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// loadingWith returns a function that books through the table of b, on the states that load returns.
func (b *Bank) loadingWith(load func(context.Context, string) (Wallet, error)) func(context.Context, Posting) (int64, error) {
	write := outbox.New(func(p Posting) string { return p.ID }, book, outbox.Config{})
	call := outbox.StartFrom(write, load).Provide(b.table).Call

	return func(ctx context.Context, p Posting) (int64, error) {
		outcomes, err := call(ctx, p.Account, []Posting{p})
		if err != nil {
			return 0, err
		}
		return outcomes[0].Result.Row.Balance, outcomes[0].Result.Rejection
	}
}

func TestLoadedStates_LoadsThatHangOnTheWholePoolStopNoOtherAccount(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "prepare.sql", "adopt.sql")
	d.run("CREATE TABLE opening AS SELECT * FROM account")
	bank := d.open("uncached")
	book := bank.loadingWith(func(ctx context.Context, account string) (w Wallet, err error) {
		err = bank.pool.QueryRow(ctx, "SELECT balance FROM opening WHERE id = $1", account).Scan(&w.Balance)
		return w, err
	})
	wantBalance(t, book, Posting{"1", "a", 1}, 1001)

	var hanging sync.WaitGroup
	assert.NoError(t, pgx.BeginFunc(t.Context(), d.admin, func(tx pgx.Tx) error {
		assert.Value(tx.Exec(t.Context(), "LOCK opening"))
		for n := range 8 {
			hanging.Go(func() { wantBalance(t, book, Posting{fmt.Sprint(n + 2), "a", 1}, 1001) })
		}
		d.awaitSessions(4, "relation")

		for n := range int64(20) {
			wantBalance(t, book, Posting{"1", fmt.Sprint(n), 1}, 1002+n)
		}
		return nil
	}))

	hanging.Wait()
	d.checkBooks()
}

func TestAStateFromBeforeTheSwitchIsLoadedAgain(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "prepare.sql")
	bank := d.open("uncached")

	loads := 0
	book := bank.loadingWith(func(context.Context, string) (Wallet, error) {
		loads++
		if loads > 1 {
			return Wallet{Balance: 900}, nil
		}

		wantBalance(t, bank.BookWithSQL, Posting{"1", "last", -100}, 900)
		d.runScript("adopt.sql")
		return Wallet{Balance: 1000}, nil
	})

	wantBalance(t, book, Posting{"1", "first", 1}, 901)
	d.checkBooks()
}

// A failover could lose the posting that has left the balance too low.
func TestARejectionOnALoadedStateWaitsForTheStandby(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "prepare.sql", "adopt.sql")
	d.open("uncached") // The first OpenTable writes.
	d.address += " synchronous_commit=on"
	bank := d.open("uncached")

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	answer := make(chan error, 1)
	go func() {
		answer <- assert.Err(bank.write.Provide(bank.table).Call(ctx, "1", []Posting{{"1", "a", -1001}}))
	}()

	d.awaitSessions(1, "SyncRep")
	cancel()
	assert.ErrorIs(t, <-answer, context.Canceled)
}
