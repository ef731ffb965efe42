// Package postings compares goferry with hand-written database code on one job: an idempotent
// posting to an account, with a balance check and a statement row.
//
// To add a database, write a start function in a file of its own and list it in [Databases]. The
// package must also compile against earlier releases: see [Against].
package postings

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/bench/internal/load"
)

// Database is a database to measure.
type Database struct {
	Name, title string
	workloads   []workload
	start       starter
}

// starter runs a server in dir. The baselines' accounts must exist then, with a balance of 0.
type starter func(ctx context.Context, dir string, accounts int) (*server, error)

// Databases lists all databases.
var Databases = []Database{
	{"postgres", "PostgreSQL", []workload{catchUp, uniform, zipf, hot, single, shared, transfers, uniform.remote(), single.remote(), besideStuck}, startPostgres},
	{"sqlite", "SQLite", []workload{uniform, zipf, hot, single, shared, besideStuck}, startSQLite},
	{"mongodb", "MongoDB", []workload{uniform, zipf, hot, single, besideStuck}, startMongoDB},
	{"mongodb-sharded", "MongoDB on two shards", []workload{uniform, zipf}, startShards},
}

// Section is a part of the benchmark that is run and published by itself.
type Section struct {
	Name             string
	Databases        []Database
	Accounts, Rounds int
	Window           load.Window
	Summary          func([]Table) string
}

const warm = 250 * time.Millisecond

// Sections lists all sections.
var Sections = []Section{
	{"postings", Databases, 100_000, 3, load.Window{Warm: warm, Measure: time.Second}, Summary},
	{"features", onPostgres(startPostgres, transfers, deposits, manyViews, subscriptions), 10_000, 7, load.Window{Warm: warm, Measure: 2 * time.Second}, comparisons},
	{"latency", onPostgres(startPostgres, openLoop(100), openLoop(1000)), 10_000, 3, load.Window{Warm: warm, Measure: 3 * time.Second}, latencies},
	{"sustained", []Database{
		{"postgres", "defaults", []workload{sustained}, startScaled(128, 1024)},
		{"postgres-tuned", "tuned", []workload{sustained}, startScaled(2048, 8192, "checkpoint_timeout = 15min")},
	}, fullScale / 32, 8, load.Window{}, decay},
	{"against", []Database{
		{"postgres", "PostgreSQL", []workload{uniform, zipf, hot, single, shared}, startPostgres},
		{"sqlite", "SQLite", []workload{uniform, zipf, hot, single, shared}, startSQLite},
		{"mongodb", "MongoDB", []workload{uniform}, startMongoDB},
	}, 50_000, 5, load.Window{Warm: warm, Measure: time.Second}, comparisons},
}

func onPostgres(start starter, workloads ...workload) []Database {
	return []Database{{"postgres", "PostgreSQL", workloads, start}}
}

// server is a running database.
type server struct {
	contenders []contender
	// statement yields the rows of a data set, ordered by account and offset.
	statement func(ctx context.Context, data string, each func(row)) error
	// written counts write transactions and bytes of write-ahead log so far. It may be nil.
	written func(ctx context.Context) (transactions, bytes int64, err error)
	// rewind empties the view of the pipelines and resets its checkpoints. If it is nil, catching up
	// is not measured.
	rewind func(ctx context.Context) error
	// audit verifies what is not in a statement. It may be nil.
	audit func(ctx context.Context, acked map[string]*checksum) error
	admin *pgxpool.Pool // Only on PostgreSQL.
	close func() error
}

// The names of contenders. Ratios are relative to the first one in reportOrder that ran.
const (
	transaction  = "transaction"
	oneStatement = "single statement"
	groupCommit  = "hand-written group commit"
	pipeline     = "goferry pipeline"
	pipelineTx   = "goferry pipeline with Tx"
	service      = "goferry service"
	earlier      = "earlier commit"
	withMessages = "goferry service with Messages"
	tenViews     = "goferry service with ten TxViews"
	noView       = "goferry service without a view"
	subscribed   = "goferry service with three Subscriptions"
)

// contender is one way to do the job.
type contender struct {
	name string
	data string // Names its tables. Of the contenders that share them, the first posts the opening balances.
	open func(ctx context.Context, c *client) (process, error)
}

// process is an instance of an application, with its own connections.
type process struct {
	post func(context.Context, posting) (result, error)
	// sweep runs the sweeper of a pipeline until ctx ends, and calls done for each key that caught up.
	sweep func(ctx context.Context, done func(key string))
	// settle waits until all background work is done and checkpointed. It may be nil.
	settle func(context.Context) error
}

// Config is the size of a run.
type Config struct {
	Accounts, Callers, Rounds int
	Window                    load.Window
	// Workloads and Contenders select by name. Nil selects all.
	Workloads, Contenders []string
}

func selects(names []string, name string) bool { return names == nil || slices.Contains(names, name) }

var errNothing = errors.New("no workload or no contender has the selected names")

// Measure runs the contenders in interleaved rounds, prints their tables to show, and verifies what
// they have stored.
func (d Database) Measure(ctx context.Context, show io.Writer, dir string, config Config) (tables []Table, err error) {
	r, err := newRun(ctx, d.start, dir, config)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.close()) }()
	for _, w := range d.workloads {
		if !selects(config.Workloads, w.name) {
			continue
		}
		samples, err := r.rounds(ctx, w)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", w.name, err)
		}
		if len(samples) > 0 {
			tables = append(tables, Table{d.title, w.name, samples})
			fmt.Fprintln(show, tables[len(tables)-1])
		}
	}
	if len(tables) == 0 {
		return nil, errNothing
	}
	return tables, r.verify(ctx)
}
