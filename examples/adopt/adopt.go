// Package adopt moves the bookings of a running application to an outbox, and back: see docs/existing.md#adopting-a-table.
//
// This file is the new code, and old.go is what it replaces. switch.go chooses between them while both are deployed.
// idle.go deletes an account that the new code may never have written, and adjust.go corrects a busy one.
package adopt

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/outbox"
)

// The reasons why a posting is rejected.
var (
	ErrNoID    = errors.New("the posting has no ID")
	ErrUnknown = errors.New("unknown account")
	ErrFunds   = errors.New("insufficient funds")
)

// Posting pays into an account, or with negative cents out of it.
type Posting struct {
	Account, ID string
	Cents       int64
}

// Wallet is the state of an account.
type Wallet struct {
	Balance int64
	// Unknown makes the step reject every posting. Such a state is never stored, so the account can still be opened later.
	Unknown bool `json:",omitempty"`
}

// Entry has the columns of the table entry that the step sets.
type Entry struct {
	Cents, Balance int64
	Ferried        bool // Only a switch without downtime needs it: see prepare.sql.
}

func book(w Wallet, p Posting) (next Wallet, row Entry, rejection error) {
	switch {
	case w.Unknown:
		return w, Entry{}, ErrUnknown
	case w.Balance+p.Cents < 0:
		return w, Entry{}, ErrFunds
	}

	w.Balance += p.Cents
	return w, Entry{Cents: p.Cents, Balance: w.Balance, Ferried: true}, nil
}

// Bank books postings. It is safe for concurrent use.
type Bank struct {
	pool    *pgxpool.Pool
	config  outbox.Config
	engine  durable.Engine
	table   outbox.Table[Entry]
	write   outbox.Pipeline[Wallet, Posting, Entry]
	wallets *outbox.Outbox[Wallet, Posting, Entry]
}

// Open returns a bank on the tables of schema.sql. config can be empty, and its Retry is replaced.
func Open(ctx context.Context, pool *pgxpool.Pool, db *postgres.DB, config outbox.Config) (*Bank, error) {
	engine, err := postgres.OpenTable[Entry](ctx, db, "accounts", postgres.Table{Name: "entry", Key: "account", ID: "id"})
	if err != nil {
		return nil, err
	}
	table := outbox.OnEngine[Entry](engine)

	config.Retry = retryUntilSwitched // Only a switch without downtime needs it.
	write := outbox.New(func(p Posting) string { return p.ID }, book, config)
	write = startingFromAccounts(write, pool)

	wallets, err := outbox.Open(write, table, func(p Posting) string { return p.Account }, outbox.Options{})
	if err != nil {
		return nil, err
	}
	return &Bank{pool: pool, config: config, engine: engine, table: table, write: write, wallets: wallets}, nil
}

// startingFromAccounts gives an account without a stored state the balance that the old code has left.
func startingFromAccounts[I, Row any](write outbox.Pipeline[Wallet, I, Row], pool *pgxpool.Pool) outbox.Pipeline[Wallet, I, Row] {
	write = outbox.StartFrom(write, func(ctx context.Context, account string) (w Wallet, err error) {
		err = pool.QueryRow(ctx, "SELECT balance FROM account WHERE id = $1", account).Scan(&w.Balance)
		if errors.Is(err, pgx.ErrNoRows) {
			return Wallet{Unknown: true}, nil // The step rejects it. An error would be retried.
		}
		return w, err
	})
	return write
}

// Close waits for the postings that are in flight.
func (b *Bank) Close(ctx context.Context) error { return b.wallets.Close(ctx) }

// BookWithOutbox returns the balance after p. A duplicate gets its first answer, even if the old code has booked it.
func (b *Bank) BookWithOutbox(ctx context.Context, p Posting) (balance int64, err error) {
	if p.ID == "" { // The outbox would refuse it too, but not with the error that callers of the old code expect.
		return 0, ErrNoID
	}

	outcome, err := b.wallets.Submit(ctx, p)
	if err != nil {
		return 0, err
	}
	return outcome.Result.Row.Balance, outcome.Result.Rejection
}

// Correct sets the state of an account to its column balance, which the trigger must have kept current. If a posting comes
// between, it fails with a conflict, and can be called again. If postings never pause, use [Bank.Adjust].
func (b *Bank) Correct(ctx context.Context, account string) error {
	record, err := b.write.Fold.Read(b.table, ctx, account)
	if err != nil {
		return err
	}
	if record.State.Unknown {
		return ErrUnknown
	}

	// The record is read first, so that the write fails if this balance is out of date.
	next := record
	err = b.pool.QueryRow(ctx, "SELECT balance FROM account WHERE id = $1", account).Scan(&next.State.Balance)
	if err != nil {
		return err
	}

	_, err = b.write.Fold.Write(b.table, ctx, account, record, next)
	return err
}
