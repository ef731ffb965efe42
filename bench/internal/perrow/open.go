package perrow

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/outbox"
)

// withOpen returns a ledger on [outbox.Open] with all of its defaults, which writes the table line.
func withOpen(ctx context.Context, pool *pgxpool.Pool, schema string) (ledger, error) {
	db, err := postgres.Open(ctx, pool, postgres.Config{Schema: schema})
	if err != nil {
		return ledger{}, err
	}
	lines, err := postgres.OpenTable[receipt](ctx, db, "accounts", postgres.Table{Name: "line", Key: "account", ID: "id"})
	if err != nil {
		return ledger{}, errors.Join(err, db.Close())
	}

	write := outbox.New(entry.id, book, outbox.Config{})
	accounts, err := outbox.Open(write, outbox.OnEngine[receipt](lines), entry.key, outbox.Options{})
	if err != nil {
		return ledger{}, errors.Join(err, db.Close())
	}

	return ledger{
		book: func(ctx context.Context, e entry) error {
			outcome, err := accounts.Submit(ctx, e)
			return errors.Join(err, outcome.Err)
		},
		close: func() error { return errors.Join(accounts.Close(context.Background()), db.Close()) },
	}, nil
}
