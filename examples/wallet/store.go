package main

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/backends/sqlite"
)

const stores = "sqlite:FILE or postgres://HOST/DATABASE"

type database interface {
	goferry.DB
	io.Closer
}

func openDatabase(ctx context.Context, address string) (database, error) {
	switch scheme, path, _ := strings.Cut(address, ":"); scheme {
	case "sqlite":
		return sqlite.Open(ctx, path, sqlite.Config{})
	case "postgres", "postgresql":
		pool, err := pgxpool.New(ctx, address) // It lasts as long as the process.
		if err != nil {
			return nil, err
		}
		if err := postgres.Migrate(ctx, pool, postgres.Config{}); err != nil {
			return nil, err
		}
		return postgres.Open(ctx, pool, postgres.Config{})
	}
	return nil, errors.New("-store must be " + stores)
}
