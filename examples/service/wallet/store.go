package main

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"
	"go.mongodb.org/mongo-driver/v2/mongo"
	"go.mongodb.org/mongo-driver/v2/mongo/options"
	"go.mongodb.org/mongo-driver/v2/x/mongo/driver/connstring"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/mongodb"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/backends/sqlite"
)

const stores = "sqlite:FILE, postgres://HOST/DATABASE or mongodb://HOST/DATABASE"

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
		if err != nil {                        // It could quote a password.
			return nil, errors.New("-store must be a valid postgres://HOST/DATABASE")
		}
		if err := postgres.Migrate(ctx, pool, postgres.Config{}); err != nil {
			return nil, err
		}
		return postgres.Open(ctx, pool, postgres.Config{})
	case "mongodb", "mongodb+srv":
		return openMongoDB(ctx, address)
	}
	return nil, errors.New("-store must be " + stores)
}

func openMongoDB(ctx context.Context, address string) (database, error) {
	parsed, err := connstring.Parse(address)
	if err != nil || parsed.Database == "" { // The error could quote a password.
		return nil, errors.New("-store must be a valid mongodb://HOST/DATABASE")
	}
	client, err := mongo.Connect(options.Client().ApplyURI(address)) // It lasts as long as the process.
	if err != nil {
		return nil, err
	}
	if err := mongodb.Migrate(ctx, client.Database(parsed.Database), mongodb.Config{}); err != nil {
		return nil, err
	}
	return mongodb.Open(ctx, client.Database(parsed.Database), mongodb.Config{})
}
