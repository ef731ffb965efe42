// Package postings compares goferry with hand-written code for PostgreSQL on one job: an idempotent
// posting to an account, with a balance check and a statement row. [Peers] compares it with other libraries.
package postings

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

// database is a server of PostgreSQL with some settings.
type database struct {
	name, title string
	start       starter
	contenders  []string // For the workloads that name none.
}

// starter runs a server in dir. The baselines' accounts must exist then, with a balance of 0.
type starter func(ctx context.Context, dir string, accounts int) (*server, error)

var onPostgres = database{"postgres", "PostgreSQL", startPostgres, []string{transaction, oneStatement, groupCommit, pipeline, service, pipelineTx}}

const warm = 250 * time.Millisecond

// Sections lists the sections that do postings.
var Sections = []suite.Section{
	{Name: "postings", Page: report.Readme, Rounds: 3, Window: load.Window{Warm: warm, Measure: time.Second}, Summary: summarizePostgres, Suites: []suite.Suite{
		onPostgres.suite(100_000, remoteThenLocal(uniform, zipf, hot, single, shared, transfers)...),
	}},
	{Name: "sustained", Page: report.Readme, Rounds: 8, Summary: summarizeSustained, Suites: []suite.Suite{
		database{"postgres", "defaults", startScaled(128, 1024), nil}.suite(fullScale/32, sustained),
		database{"postgres-tuned", "tuned", startScaled(2048, 8192, "checkpoint_timeout = 15min"), nil}.suite(fullScale/32, sustained),
	}},
}

func (d database) suite(accounts int, workloads ...workload) suite.Suite {
	s := suite.Suite{Name: d.name, Title: d.title}
	for _, w := range workloads {
		if w.contenders == nil {
			w.contenders = d.contenders
		}
		s.Workloads = append(s.Workloads, suite.Workload{Name: w.name, Contenders: w.contenders})
	}
	s.Start = func(ctx context.Context, dir string, c suite.Config) (suite.Session, error) {
		r := newRun(c, accounts)
		var err error
		r.server, err = d.start(ctx, dir, r.accounts)
		return suite.Session{
			Round: func(ctx context.Context, selected suite.Workload, contender string) (load.Sample, error) {
				w := workloads[slices.IndexFunc(workloads, func(w workload) bool { return w.name == selected.Name })]
				return r.round(ctx, w.of(selected.Contenders...), contender)
			},
			Close: func() error { return errors.Join(r.verify(ctx), r.close()) },
		}, err
	}
	return s
}

// server is a running database.
type server struct {
	contenders []contender
	// statement yields the rows of a data set, ordered by account and offset.
	statement func(ctx context.Context, data string, each func(row)) error
	// written counts write transactions and bytes of write-ahead log so far.
	written func(ctx context.Context) (transactions, bytes int64, err error)
	admin   *pgxpool.Pool
	close   func() error
}

// The names of contenders.
const (
	transaction  = "transaction"
	oneStatement = "single statement"
	groupCommit  = "hand-written group commit"
	pipeline     = "goferry pipeline"
	pipelineTx   = "goferry pipeline with Tx"
	service      = "goferry service"
	withMessages = "goferry service with Messages"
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
	// settle waits until all background work is done and checkpointed. It may be nil.
	settle func(context.Context) error
}
