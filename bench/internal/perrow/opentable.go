package perrow

import (
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/examples/existing/owntable"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/outbox"
)

// typedLine is [owntable.Line] with the names of its columns.
type typedLine struct {
	BookedAt time.Time `json:"at"`
	Cents    int64     `json:"cents"`
	Balance  int64     `json:"balance"`
}

func postTypedLine(a owntable.Account, p owntable.Posting) (owntable.Account, typedLine, error) {
	a.Balance += p.Cents
	return a, typedLine{BookedAt: p.At.UTC().Truncate(time.Microsecond), Cents: p.Cents, Balance: a.Balance}, nil
}

// emptyAccount is the first state of every key, because the old lines of [LargeTable] have no cents.
func emptyAccount(context.Context, string) (owntable.Account, error) { return owntable.Account{}, nil }

// withOpenTable returns a ledger that writes the example's table of lines through [postgres.OpenTable].
func withOpenTable(ctx context.Context, config *pgxpool.Config, options outbox.Config) (ledger, error) {
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return ledger{}, err
	}
	db, err := postgres.Open(ctx, pool, postgres.Config{})
	if err != nil {
		pool.Close()
		return ledger{}, err
	}
	closeDB := func() error {
		defer pool.Close()
		return db.Close()
	}

	lines, err := postgres.OpenTable[typedLine](ctx, db, "accounts", postgres.Table{Name: "line", Key: "account", ID: "id"})
	if err != nil {
		return ledger{}, errors.Join(err, closeDB())
	}

	write := outbox.New(func(p owntable.Posting) string { return p.ID }, postTypedLine, options)
	write = outbox.StartFrom(write, emptyAccount)
	table := outbox.OnEngine[typedLine](lines)
	lanes := ferry.PerKey(ferry.Config{}, func(p owntable.Posting) string { return p.Account }, write.Provide(table).Call)
	return ledger{
		book:  postOneCent(lanes),
		close: func() error { return errors.Join(lanes.Close(context.Background()), closeDB()) },
	}, nil
}
