package methods

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

func startPostgres(ctx context.Context, dir string) (store, error) {
	server, err := pgserver.StartIn(dir)
	if err != nil {
		return store{}, err
	}
	address := server.ConnString("postgres")

	admin, err := pgxpool.New(ctx, address)
	if err != nil {
		return store{}, errors.Join(err, server.Close())
	}

	open := func(ctx context.Context, schema string, j job, contender string) (ledger, error) {
		// Four is pgx's default on up to four cores.
		pool, err := pgxpool.New(ctx, address+" pool_max_conns=4 search_path="+schema)
		if err != nil {
			return nil, err
		}

		l, err := openOnPostgres(ctx, plainPostgres{pool, schema}, j, contender)
		if err != nil {
			pool.Close()
		}
		return l, err
	}
	analyze := func(ctx context.Context) error {
		_, err := admin.Exec(ctx, `DO $$ DECLARE name text; BEGIN
			FOR name IN SELECT relid::regclass FROM pg_stat_user_tables LOOP EXECUTE 'ANALYZE ' || name; END LOOP; END $$`)
		return err
	}
	return store{open: open, analyze: analyze, close: func() error { admin.Close(); return server.Close() }}, nil
}

func openOnPostgres(ctx context.Context, p plainPostgres, j job, contender string) (ledger, error) {
	if contender == plain {
		_, err := p.pool.Exec(ctx, "CREATE SCHEMA "+p.schema+"; "+createPlainTables(j))
		return sqlLedger{p}, err
	}

	config := postgres.Config{Schema: p.schema}
	if err := postgres.Migrate(ctx, p.pool, config); err != nil {
		return nil, err
	}
	if _, err := p.pool.Exec(ctx, createLines); err != nil {
		return nil, err
	}

	db, err := postgres.Open(ctx, p.pool, config)
	if err != nil {
		return nil, err
	}
	closeStore := func() error { return errors.Join(db.Close(), p.close()) }

	if j.index != "" {
		return openOutbox(ctx, db.Kind("accounts"), contender, closeStore)
	}

	lines, err := postgres.OpenTable[line](ctx, db, "accounts", postgres.Table{Name: "line", Key: "account", ID: "id"})
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return openOutbox(ctx, lines, contender, closeStore)
}

// plainPostgres is a [database] in a schema of its own.
type plainPostgres struct {
	pool   *pgxpool.Pool
	schema string
}

func (p plainPostgres) query(ctx context.Context, sql string, args, targets []any, each func()) error {
	rows, _ := p.pool.Query(ctx, sql, args...) // The rows have the error too.
	_, err := pgx.ForEachRow(rows, targets, func() error { each(); return nil })
	return err
}

func (p plainPostgres) removeSome(ctx context.Context, last int) (int, error) {
	const sql = `DELETE FROM line WHERE ctid = ANY (ARRAY(SELECT ctid FROM line WHERE n <= $1 ORDER BY n LIMIT $2))`

	tag, err := p.pool.Exec(ctx, sql, last, removedAtOnce)
	return int(tag.RowsAffected()), err
}

func (p plainPostgres) bookSome(ctx context.Context, deposits []deposit) (lines []line, err error) {
	keys := keysOf(deposits)

	err = pgx.BeginFunc(ctx, p.pool, func(tx pgx.Tx) error {
		accounts, err := lockAccounts(ctx, tx, keys)
		if err != nil {
			return err
		}

		lines = bookAll(accounts, deposits)
		if err := insertLines(ctx, tx, deposits, lines); err != nil {
			return err
		}
		return saveAccounts(ctx, tx, keys, accounts)
	})
	return lines, err
}

func lockAccounts(ctx context.Context, tx pgx.Tx, keys []string) (map[string]account, error) {
	rows, _ := tx.Query(ctx, `SELECT id, state FROM account WHERE id = ANY ($1) FOR UPDATE`, keys)

	accounts := map[string]account{}
	var key string
	var text []byte
	_, err := pgx.ForEachRow(rows, []any{&key, &text}, func() error {
		var a account
		err := json.Unmarshal(text, &a)
		accounts[key] = a
		return err
	})
	return accounts, err
}

func insertLines(ctx context.Context, tx pgx.Tx, deposits []deposit, lines []line) error {
	const sql = `INSERT INTO line SELECT * FROM unnest($1::text[], $2::text[], $3::bigint[], $4::bigint[])`

	var keys, ids []string
	var numbers, cents []int
	for i, d := range deposits {
		keys, ids = append(keys, d.Account), append(ids, d.ID)
		numbers, cents = append(numbers, lines[i].N), append(cents, lines[i].Cents)
	}

	_, err := tx.Exec(ctx, sql, keys, ids, numbers, cents)
	return err
}

func saveAccounts(ctx context.Context, tx pgx.Tx, keys []string, accounts map[string]account) error {
	const sql = `INSERT INTO account SELECT * FROM unnest($1::text[], $2::text[]) ON CONFLICT (id) DO UPDATE SET state = excluded.state`

	states := make([]string, len(keys))
	for i, key := range keys {
		text, err := json.Marshal(accounts[key])
		if err != nil {
			return err
		}
		states[i] = string(text)
	}

	_, err := tx.Exec(ctx, sql, keys, states)
	return err
}

// close drops the tables, so that the server does not vacuum them during later jobs.
func (p plainPostgres) close() error {
	defer p.pool.Close()

	_, err := p.pool.Exec(context.Background(), "DROP SCHEMA "+p.schema+" CASCADE")
	return err
}
