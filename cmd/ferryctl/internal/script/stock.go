package script

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/cmd/ferryctl/internal/stores"
	"github.com/goferry/goferry/outbox"
)

type movement struct{ Note string }

// runStock gives the kind "stock" to a table whose name has control characters. The key "acme" has its row, and that of
// "waiting" waits. The key "stray" is written by earlier, which does not know of the table. The schema must come last in address.
func runStock(ctx context.Context, earlier *stores.Store, address string) error {
	database, schema, _ := strings.Cut(address, "&schema=")
	pool, err := pgxpool.New(ctx, database)
	if err != nil {
		return err
	}
	defer pool.Close()

	name := pgx.Identifier{schema, "move\x1b\n\tment"}.Sanitize()
	if _, err := pool.Exec(ctx, "CREATE TABLE "+name+" (sku text, id text, note text, PRIMARY KEY (sku, id))"); err != nil {
		return err
	}

	db, err := postgres.Open(ctx, pool, postgres.Config{Schema: schema})
	if err != nil {
		return err
	}
	defer db.Close()

	// No new row of the table can wait, so it inherits this one.
	bundled := refusingMovements{outbox.OnEngine[movement](earlier.Kind("stock"))}
	if err := bookMovement(ctx, bundled, "waiting"); err != nil {
		return err
	}

	engine, err := postgres.OpenTable[movement](ctx, db, "stock", postgres.Table{Name: name, Key: "sku", ID: "id"})
	if err != nil {
		return err
	}

	return errors.Join(
		bookMovement(ctx, outbox.OnEngine[movement](engine), "acme"),
		bookMovement(ctx, bundled, "stray"),
	)
}

func runBundledStock(ctx context.Context, s *stores.Store) error {
	return bookMovement(ctx, outbox.OnEngine[movement](s.Kind("stock")), "acme")
}

func bookMovement(ctx context.Context, table outbox.Table[movement], key string) error {
	step := func(count int, _ string) (int, movement, error) { return count + 1, movement{Secret}, nil }
	write := outbox.New(func(id string) string { return id }, step, outbox.Config{})

	_, err := write.Provide(table).Call(ctx, key, []string{"a"})
	return err
}

type refusingMovements struct{ outbox.Table[movement] }

func (refusingMovements) Insert(_ context.Context, _ string, entries []outbox.Entry[movement]) []error {
	return slices.Repeat([]error{backends.ErrInvalid}, len(entries))
}
