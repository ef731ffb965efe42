package perrow

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/examples/existing/owntable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/outbox"
)

const (
	fiveRequests    = "five requests"
	sixthRequest    = "sixth request"
	sharedStatement = "shared"
	openTable       = "OpenTable"
)

var onOwnTable = []string{transaction, fiveRequests, sixthRequest, sharedStatement}

var threeInstances = workload{
	name: "3 instances on 20 keys", callers: 64, keys: 20, instances: 3, contenders: []string{transaction, sharedStatement},
	pools: baselinePools(64 / 3),
}

// OwnTable compares the example owntable with one SQL transaction per entry on the same table of lines.
var OwnTable = suite.Section{
	Name: "owntable", Rounds: 5, Window: load.Window{Warm: 100 * time.Millisecond, Measure: 400 * time.Millisecond},
	Summary: summarizeLoad, Page: report.Readme,
	Suites: []suite.Suite{ownTableSuite(slices.Concat(
		pooledLoadsAt(0, "", onOwnTable), []workload{threeInstances}, pooledLoadsAt(time.Millisecond, " at 1 ms", onOwnTable),
	))},
}

func ownTableSuite(workloads []workload) suite.Suite {
	s := suiteOf("postgres", "PostgreSQL", startPostgres, workloads...)
	s.Start = func(ctx context.Context, dir string, config suite.Config) (suite.Session, error) {
		server, err := startPostgres(ctx, dir)
		if err != nil {
			return suite.Session{}, err
		}

		round := func(ctx context.Context, selected suite.Workload, contender string) (load.Sample, error) {
			i := slices.IndexFunc(workloads, func(w workload) bool { return w.name == selected.Name })
			return ownTableRound{workloads[i], server.(postgresServer).admin, config, selected.Pool}.run(ctx, contender)
		}
		return suite.Session{Round: round, Close: server.close}, nil
	}
	return s
}

// The baseline keeps its balances in a column, where the example has a record. Every entry is one cent.
const (
	createBalances = `CREATE TABLE balance (account text COLLATE "C" PRIMARY KEY, cents bigint NOT NULL)`
	updateBalance  = `UPDATE balance SET cents = cents + 1 WHERE account = $1 RETURNING cents`
	insertLine     = `INSERT INTO line VALUES ($1, $2, $3, 1, $4)`

	insertOwnAccounts = `WITH plain AS (INSERT INTO balance SELECT unnest($1::text[]), 0)
INSERT INTO account SELECT unnest($1::text[]), 'first', '{"version":1,"state":{"balance":0}}'`
	countLines = `SELECT (SELECT count(*) FROM line WHERE cents > 0),
(SELECT sum(cents)::bigint FROM balance) + sum((convert_from(body, 'UTF8')::json #>> '{state,balance}')::int)
FROM (SELECT body FROM account UNION ALL SELECT body FROM goferry.record WHERE kind = 'accounts') AS records`

	dropOwnTables = `DROP SCHEMA IF EXISTS public, goferry CASCADE; CREATE SCHEMA public;`
)

// ownTableRound is one measurement of one contender, on new tables.
type ownTableRound struct {
	workload
	admin  *pgxpool.Pool
	config suite.Config
	pool   int // The connections of each instance of the transaction.
}

// run returns an error unless the lines and the balances end up with exactly the entries that were acknowledged.
func (r ownTableRound) run(ctx context.Context, contender string) (sample load.Sample, err error) {
	keys, err := r.createAccounts(ctx)
	if err != nil {
		return sample, err
	}
	if err := r.addHistory(ctx, contender, keys); err != nil {
		return sample, err
	}

	instances := make([]ledger, max(r.instances, 1))
	for i := range instances {
		instances[i], err = r.open(ctx, contender)
		if err != nil {
			return sample, err
		}
		defer func() { err = errors.Join(err, instances[i].close()) }()
	}

	var booked, repeated atomic.Int64
	book := func(ctx context.Context, key string) error {
		booked.Add(1)
		return bookOnAny(ctx, instances, newEntry(key), &repeated)
	}

	// This opens the connections, fills the cache if there is one, and creates the records of OpenTable.
	warm := keys
	if contender == transaction || contender == fiveRequests {
		warm = slices.Repeat(keys, r.callers)[:r.callers]
	}
	if err := forEachKey(warm, func(key string) error { return book(ctx, key) }); err != nil {
		return sample, err
	}

	sample, err = load.Run(ctx, r.config.Window, load.Group{Callers: r.callers, Request: func(ctx context.Context, _, _ int) error {
		return book(ctx, keys[rand.N(len(keys))])
	}})
	if err != nil {
		return sample, err
	}
	sample.Errors = int(repeated.Load())

	stored, err := countBy(r.admin, countLines)(ctx)
	if err == nil && int64(stored) != booked.Load() {
		err = fmt.Errorf("%d entries were acknowledged, and %d stored", booked.Load(), stored)
	}
	return sample, err
}

// bookOnAny sends e to a random instance. If that has lost all its attempts to the others, it sends e again, as a client would.
func bookOnAny(ctx context.Context, instances []ledger, e entry, repeated *atomic.Int64) error {
	for {
		err := instances[rand.N(len(instances))].book(ctx, e)
		if len(instances) == 1 || !failure.IsConflict(err) {
			return err
		}
		repeated.Add(1)
	}
}

// createAccounts replaces the tables of the previous round on the private server, and returns the keys.
func (r ownTableRound) createAccounts(ctx context.Context) ([]string, error) {
	if r.config.Quick {
		r.keys = min(r.keys, 20)
	}
	keys := make([]string, r.keys)
	for i := range keys {
		keys[i] = strconv.Itoa(i)
	}

	if _, err := r.admin.Exec(ctx, dropOwnTables+owntable.Schema+createBalances); err != nil {
		return nil, err
	}
	if err := postgres.Migrate(ctx, r.admin, postgres.Config{}); err != nil {
		return nil, err
	}
	_, err := r.admin.Exec(ctx, insertOwnAccounts, keys)
	return keys, err
}

// open returns a ledger that has only book and close.
func (r ownTableRound) open(ctx context.Context, contender string) (ledger, error) {
	config := r.admin.Config()
	config.MaxConns = 16
	config.ConnConfig.DialFunc = (&load.Network{Delay: r.delay}).DialContext
	options := outboxConfigs[cached]
	if r.instances > 1 {
		config.MaxConns = 4 // As in the section replicas.
		options = outboxConfigs[sharedKeys]
	}

	switch contender {
	case transaction:
		config.MaxConns = int32(r.pool)
		return withPlainLines(ctx, config)
	case fiveRequests, sixthRequest, sharedStatement:
		return withExample(ctx, config, contender)
	default:
		return withOpenTable(ctx, config, options)
	}
}

func withExample(ctx context.Context, config *pgxpool.Config, contender string) (ledger, error) {
	table, err := owntable.Open(ctx, config)
	if err != nil {
		return ledger{}, err
	}
	shared := owntable.Share(table)
	stores := map[string]outbox.Table[owntable.Line]{
		fiveRequests:    table,
		sixthRequest:    outbox.Atomic(table, table.Commit),
		sharedStatement: outbox.Atomic(table, shared.Commit),
	}

	lanes := ferry.PerKey(ferry.Config{}, func(p owntable.Posting) string { return p.Account }, owntable.Write.Provide(stores[contender]).Call)
	return ledger{
		book: postOneCent(lanes),
		close: func() error {
			defer table.Close()
			defer shared.Close()
			return lanes.Close(context.Background())
		},
	}, nil
}

func postOneCent[Row any](lanes *ferry.Ferry[string, owntable.Posting, outbox.Outcome[Row]]) func(context.Context, entry) error {
	return func(ctx context.Context, e entry) error {
		outcome, err := lanes.Submit(ctx, owntable.Posting{Account: e.Account, ID: e.ID, At: time.Now(), Cents: 1})
		return errors.Join(err, outcome.Err)
	}
}

func withPlainLines(ctx context.Context, config *pgxpool.Config) (ledger, error) {
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return ledger{}, err
	}

	return ledger{
		book: func(ctx context.Context, e entry) error {
			return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
				var balance int64
				if err := tx.QueryRow(ctx, updateBalance, e.Account).Scan(&balance); err != nil {
					return err
				}
				_, err := tx.Exec(ctx, insertLine, e.Account, e.ID, time.Now(), balance)
				return err
			})
		},
		close: func() error {
			pool.Close()
			return nil
		},
	}, nil
}
