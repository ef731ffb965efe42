package main

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/etcd"
	"github.com/goferry/goferry/backends/etcd/etcdtest"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/testenv/pgserver"
	"github.com/goferry/goferry/projected"
)

// store has the methods that every engine offers.
type store interface {
	backends.RowStore[string, body, id, entry]
	ProjectRows(ctx context.Context, key string, r record) (map[id]error, error)
	Rows(ctx context.Context, key string) ([]entry, error)
}

// target is a store, with a function that returns what its engine counts.
type target struct {
	store
	work func() work // Nil if the engine counts nothing.
}

// work is what an engine has counted.
type work struct {
	Operations   uint64 // Writes that reached the engine.
	Transactions uint64 // The transactions of these writes.
	Statements   uint64 // The statements in them. 0 if the engine does not count them.
}

func (w work) since(earlier work) work {
	return work{w.Operations - earlier.Operations, w.Transactions - earlier.Transactions, w.Statements - earlier.Statements}
}

// engine is a database to measure.
type engine struct {
	name   string // Selects the engine.
	title  string
	start  func(ctx context.Context, dir string) (*server, error)
	shared float64 // The limit for transactions per commit when 64 keys are written at once.
}

// server is a running engine.
type server struct {
	grouped   target
	ungrouped target         // Writes one key in each transaction. Has no store if the engine does not group writes.
	kinds     []durable.Kind // In two databases. Empty if the engine keeps no logs.
	close     func() error
}

// kindsOf returns a kind in each of some databases, if they keep logs.
func kindsOf[E durable.Engine](open ...func(name string) E) (kinds []durable.Kind) {
	for _, database := range open {
		if kind, ok := any(database("growth")).(durable.Kind); ok {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

var engines = []engine{
	{name: "memory", title: "Memory", start: startMemory},
	{name: "sqlite", title: "SQLite", start: startSQLite, shared: 0.15},
	{name: "postgres", title: "PostgreSQL", start: startPostgres, shared: 1},
	{name: "etcd", title: "etcd, 3 nodes", start: startEtcd(3), shared: 1},
}

// oneNode is only measured when it is named. It is for slow disks, where three nodes on one disk
// would wait for each other's syncs.
var oneNode = engine{name: "etcd1", title: "etcd, 1 node", start: startEtcd(1), shared: 1}

// inMemory is the memory store with a ProjectRows, as the other stores have it.
type inMemory struct {
	*memory.RowStore[string, body, id, entry]
}

var projectInMemory = projected.Rows(backends.RowsOf(body.lines), inMemory.Missing, inMemory.Put, inMemory.Clear)

func (m inMemory) ProjectRows(ctx context.Context, key string, r record) (map[id]error, error) {
	return projectInMemory(m, ctx, key, r)
}

// startMemory returns a store without an engine, which shows the cost of goferry and of this
// program.
func startMemory(context.Context, string) (*server, error) {
	kept := inMemory{memory.NewRows[string](body.lines, entry.ident)}
	return &server{grouped: target{store: kept}, close: func() error { return nil }}, nil
}

func startSQLite(ctx context.Context, dir string) (*server, error) {
	grouped, err := sqlite.Open(ctx, filepath.Join(dir, "grouped.db"), sqlite.Config{})
	if err != nil {
		return nil, err
	}
	ungrouped, err := sqlite.Open(ctx, filepath.Join(dir, "ungrouped.db"), sqlite.Config{MaxGroup: 1})
	if err != nil {
		return nil, errors.Join(err, grouped.Close())
	}
	return &server{
		grouped:   onSQLite(grouped),
		ungrouped: onSQLite(ungrouped),
		kinds:     kindsOf(grouped.Kind, ungrouped.Kind),
		close:     func() error { return errors.Join(ungrouped.Close(), grouped.Close()) },
	}, nil
}

func onSQLite(db *sqlite.DB) target {
	return target{
		store: durable.NewRowsWith(db.Kind("bench"), body.lines, entry.ident, codecs),
		work: func() work {
			s := db.Stats()
			return work{s.Operations, s.Transactions, s.Statements}
		},
	}
}

func startPostgres(ctx context.Context, dir string) (*server, error) {
	private, err := pgserver.StartIn(dir)
	if err != nil {
		return nil, err
	}
	pool, err := pgxpool.New(ctx, private.ConnString("postgres")+" pool_max_conns=16")
	if err != nil {
		return nil, errors.Join(err, private.Close())
	}
	end := func() error {
		pool.Close()
		return private.Close()
	}
	grouped, err := openPostgres(ctx, pool, postgres.Config{Schema: "grouped"})
	if err != nil {
		return nil, errors.Join(err, end())
	}
	ungrouped, err := openPostgres(ctx, pool, postgres.Config{Schema: "ungrouped", MaxGroup: 1})
	if err != nil {
		return nil, errors.Join(err, grouped.Close(), end())
	}
	return &server{
		grouped:   onPostgres(grouped),
		ungrouped: onPostgres(ungrouped),
		kinds:     kindsOf(grouped.Kind, ungrouped.Kind),
		close:     func() error { return errors.Join(grouped.Close(), ungrouped.Close(), end()) },
	}, nil
}

func openPostgres(ctx context.Context, pool *pgxpool.Pool, config postgres.Config) (*postgres.DB, error) {
	if err := postgres.Migrate(ctx, pool, config); err != nil {
		return nil, err
	}
	return postgres.Open(ctx, pool, config)
}

// onPostgres returns a target that counts one statement for each transaction, because each
// transaction is one statement.
func onPostgres(db *postgres.DB) target {
	return target{
		store: durable.NewRowsWith(db.Kind("bench"), body.lines, entry.ident, codecs),
		work: func() work {
			s := db.Stats()
			return work{s.Operations, s.Transactions, s.Transactions}
		},
	}
}

func startEtcd(nodes int) func(context.Context, string) (*server, error) {
	return func(ctx context.Context, dir string) (*server, error) {
		cluster, err := etcdtest.Start(dir, etcdtest.Config{Nodes: nodes})
		if err != nil {
			return nil, err
		}
		db, err := etcd.Open(ctx, clientv3.Config{Endpoints: cluster.Endpoints(), DialTimeout: 5 * time.Second}, etcd.Config{})
		if err != nil {
			cluster.Close()
			return nil, err
		}
		work := func() work {
			n := uint64(cluster.Writes()) // Counted at the servers, so that hidden retries of the client show.
			return work{Operations: n, Transactions: n}
		}
		return &server{
			grouped: target{store: onEtcd(db), work: work},
			close: func() error {
				err := db.Close()
				cluster.Close()
				return err
			},
		}, nil
	}
}

func onEtcd(db *etcd.DB) store {
	return durable.NewRowsWith(db.Kind("bench"), body.lines, entry.ident, codecs)
}
