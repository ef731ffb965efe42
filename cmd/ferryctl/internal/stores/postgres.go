package stores

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
)

// openPostgres uses the driver's parser, because net/url rejects lists of hosts and escaped socket paths.
func openPostgres(ctx context.Context, address string, create bool) (*Store, error) {
	parsed, err := pgxpool.ParseConfig(escapeAts(address))
	if err != nil {
		return nil, invalidPostgres(address, err)
	}

	server := parsed.ConnConfig
	config := postgres.Config{Schema: server.RuntimeParams["schema"]}
	delete(server.RuntimeParams, "schema")

	if !create {
		config.Durability = postgres.Relaxed // What is there can be looked at, whatever the server may lose.
	}

	pool, db, err := connect(ctx, parsed, config, create)

	var damage error
	if !create && errors.Is(err, postgres.ErrUnsafe) {
		damage = err

		pool, db, err = connect(ctx, readOnly(parsed), config, false)
		if err != nil && !errors.Is(err, postgres.ErrUnsafe) {
			return nil, fmt.Errorf("%w\nA read-only session, which a pooler may not allow, failed too: %w", damage, err)
		}
	}
	if err != nil {
		return nil, err
	}

	return &Store{
		Name:     postgresName(address),
		Location: fmt.Sprintf("%s:%d/%s/%s", server.Host, server.Port, server.Database, cmp.Or(config.Schema, "goferry")),
		Kinds:    db.Kinds,
		Kind:     func(name string) durable.Copier { return db.Kind(name).(durable.Copier) },
		Close: func() error {
			defer pool.Close()
			return db.Close()
		},
		Damage: damage,
	}, nil
}

func connect(ctx context.Context, server *pgxpool.Config, config postgres.Config, create bool) (*pgxpool.Pool, *postgres.DB, error) {
	pool, err := pgxpool.NewWithConfig(ctx, server)
	if err != nil {
		return nil, nil, err
	}

	db, err := openSchema(ctx, pool, config, create)
	if err != nil {
		pool.Close()
		return nil, nil, err
	}

	return pool, db, nil
}

// readOnly returns server with sessions that cannot write, in which postgres.Open accepts damaged tables. The setting is
// a startup parameter, because behind a pooler a SET would reach the sessions of other clients.
func readOnly(server *pgxpool.Config) *pgxpool.Config {
	server = server.Copy()
	server.ConnConfig.RuntimeParams["default_transaction_read_only"] = "on"

	return server
}

func openSchema(ctx context.Context, pool *pgxpool.Pool, config postgres.Config, create bool) (*postgres.DB, error) {
	db, err := postgres.Open(ctx, pool, config)

	switch {
	case !errors.Is(err, postgres.ErrSchema):
		return db, err
	case !create:
		return nil, fmt.Errorf("%w (this command never migrates: check ?schema=, and use the ferryctl of the service's release)", err)
	}

	if err := postgres.Migrate(ctx, pool, config); err != nil {
		return nil, err
	}

	return postgres.Open(ctx, pool, config)
}

// escapeAts lets the password in a URL contain an @. pgx would take the rest of it for the host.
func escapeAts(address string) string {
	scheme := urlScheme.FindString(address)
	if scheme == "" {
		return address
	}

	authority := address[len(scheme):]
	if end := strings.IndexAny(authority, "/?"); end >= 0 {
		authority = authority[:end]
	}

	inPassword := max(strings.Count(authority, "@")-1, 0)

	return strings.Replace(address, "@", "%40", inPassword)
}

// invalidPostgres gives the parser's reason without any value. pgx masks only passwords that it can find.
func invalidPostgres(address string, err error) error {
	if parse, ok := errors.AsType[*pgconn.ParseConfigError](err); ok {
		parse.ConnString = "..."
	}

	return fmt.Errorf("the PostgreSQL address is invalid (a password may need quotes, or escapes in a URL): %w", secretsIn(address).hide(err))
}

func postgresName(address string) string {
	if u, err := url.Parse(address); err == nil && u.Host != "" {
		return public(u)
	}

	return "the PostgreSQL database"
}
