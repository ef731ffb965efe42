package postings

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

const (
	pgTables = `CREATE SCHEMA plain;
CREATE TABLE plain.statement (
	account text COLLATE "C", pos bigint, id text COLLATE "C" NOT NULL, amount bigint NOT NULL, balance bigint NOT NULL, PRIMARY KEY (account, pos));
%s
CREATE UNIQUE INDEX ON plain.statement (account, id);
CREATE TABLE plain.account (id text COLLATE "C" PRIMARY KEY, len bigint NOT NULL, balance bigint NOT NULL);
INSERT INTO plain.account SELECT %d + n, 0, 0 FROM generate_series(0, %d - 1) AS n;
ANALYZE plain.account`
	pgInsert     = `INSERT INTO statement VALUES ($1, $2, $3, $4, $5)`
	pgInsertMany = `INSERT INTO statement SELECT * FROM unnest($1::text[], $2::bigint[], $3::text[], $4::bigint[], $5::bigint[])`
)

// pg is the administrator's pool of a server with one schema per data set.
type pg struct{ *pgxpool.Pool }

// roomy are the settings of a server that keeps a run in memory, and makes no checkpoint during it.
var roomy = []string{"shared_buffers = 1GB", "max_wal_size = 8GB", "checkpoint_timeout = 30min"}

func startPostgres(ctx context.Context, dir string, accounts int) (*server, error) {
	return startPostgresWith(ctx, dir, accounts, roomy...)
}

// fullScale is the number of accounts that the settings of startScaled are meant for.
const fullScale = 100_000

// startScaled starts a model of a server with so many MB of shared_buffers and max_wal_size. They
// shrink with the accounts, so that a short run has the checkpoints of a long one.
func startScaled(buffers, wal int, settings ...string) starter {
	return func(ctx context.Context, dir string, accounts int) (*server, error) {
		return startPostgresWith(ctx, dir, accounts, append(settings,
			fmt.Sprintf("shared_buffers = %dkB", max(1024, 1024*buffers*accounts/fullScale)),
			fmt.Sprintf("max_wal_size = %dMB", max(32, wal*accounts/fullScale)))...)
	}
}

func startPostgresWith(ctx context.Context, dir string, accounts int, settings ...string) (*server, error) {
	private, err := pgserver.StartIn(dir, settings...)
	if err != nil {
		return nil, err
	}
	admin, err := pgxpool.New(ctx, private.ConnString("postgres"))
	if err != nil {
		return nil, errors.Join(err, private.Close())
	}
	p := pg{admin}
	s := &server{
		contenders: []contender{
			{groupCommit, "plain", p.openGroup},
			{transaction, "plain", p.direct(pgTransaction)},
			{oneStatement, "plain", p.direct(pgStatement)},
			{pipeline, "pipeline", onStore(p.store, openPipeline, pgQueue)},
			{pipelineTx, "pipeline", onStore(p.store, openPipeline, pgExec)},
			{service, "service", onStore(p.store, openService, pgQueue)},
		},
		statement: p.statement, written: p.written, admin: admin,
		close: func() error { admin.Close(); return private.Close() },
	}
	s.contenders = append(s.contenders, p.features()...)
	var copies string
	for _, data := range []string{"pipeline", "service", "messages"} {
		copies += fmt.Sprintf("CREATE SCHEMA %[1]s; CREATE TABLE %[1]s.statement (LIKE plain.statement INCLUDING ALL);", data)
	}
	if _, err := admin.Exec(ctx, fmt.Sprintf(pgTables, copies, firstAccount, accounts)); err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

// connect returns a pool whose connections are all open.
func (p pg) connect(ctx context.Context, c *client) (*pgxpool.Pool, error) {
	config := p.Config()
	config.MaxConns, config.ConnConfig.DialFunc, config.ConnConfig.Tracer = int32(c.conns), c.DialContext, c.tracer
	config.ConnConfig.RuntimeParams["search_path"] = c.data
	if c.data == "plain" { // goferry pins its plans too.
		config.ConnConfig.RuntimeParams["options"] = "-c plan_cache_mode=force_generic_plan -c enable_seqscan=off -c enable_bitmapscan=off -c enable_sort=off -c jit=off"
	}
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	c.onClose(func() error { pool.Close(); return nil })
	for range c.conns {
		conn, err := pool.Acquire(ctx)
		if err != nil {
			return nil, err
		}
		defer conn.Release()
	}
	return pool, nil
}

func (p pg) store(ctx context.Context, c *client) (goferry.DB, error) {
	config := postgres.Config{Schema: c.data}
	pool, err := p.connect(ctx, c)
	if err := errors.Join(err, postgres.Migrate(ctx, p.Pool, config)); err != nil {
		return nil, err
	}
	db, err := postgres.Open(ctx, pool, config)
	if err == nil {
		c.onClose(db.Close)
	}
	return db, err
}

func pgQueue(_ context.Context, batch *postgres.Batch, rows []row) error {
	for _, r := range rows {
		batch.Queue(pgInsert, r.values()...)
	}
	return nil
}

func pgExec(ctx context.Context, tx postgres.Tx, rows []row) error {
	sql, args := pgInsert, rows[0].values()
	if len(rows) > 1 {
		sql, args = pgInsertMany, columns(rows)
	}
	_, err := tx.Exec(ctx, sql, args...)
	return err
}

func columns(rows []row) []any {
	var accounts, ids []string
	var offsets, amounts, balances []int64
	for _, r := range rows {
		accounts, offsets, ids = append(accounts, r.Account), append(offsets, r.Pos), append(ids, r.ID)
		amounts, balances = append(amounts, r.Amount), append(balances, r.Balance)
	}
	return []any{accounts, offsets, ids, amounts, balances}
}

func (p pg) statement(ctx context.Context, data string, each func(row)) error {
	var r row
	rows, _ := p.Query(ctx, "SELECT * FROM "+data+".statement ORDER BY account, pos") // ForEachRow returns the error.
	_, err := pgx.ForEachRow(rows, r.fields(), func() error { each(r); return nil })
	return err
}

func (p pg) written(ctx context.Context) (transactions, bytes int64, err error) {
	err = p.QueryRow(ctx, `SELECT txid_snapshot_xmax(txid_current_snapshot()), (pg_current_wal_insert_lsn() - '0/0')::bigint`).Scan(&transactions, &bytes)
	return transactions, bytes, err
}

// vacuum cleans and analyzes the tables of one schema.
func (p pg) vacuum(ctx context.Context, schema string) error {
	var tables string
	err := p.QueryRow(ctx, "SELECT string_agg(format('%I.%I', schemaname, tablename), ', ') FROM pg_tables WHERE schemaname = $1", schema).Scan(&tables)
	if err == nil {
		_, err = p.Exec(ctx, "VACUUM ANALYZE "+tables)
	}
	return err
}
