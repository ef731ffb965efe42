package main

import (
	"context"

	"github.com/jackc/pgx/v5"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"

	"github.com/goferry/goferry/bench/internal/postings"
)

// riverPeer inserts a job in the transaction of the posting. Its listener takes its connection out of the
// pool, which then opens another.
var riverPeer = postings.Peer{
	Name:       "River",
	Module:     "github.com/riverqueue/river",
	Unrecorded: `SELECT EXISTS (SELECT FROM river.river_job WHERE state <> 'completed')`,
	Start:      startRiver,
}

// posted holds the arguments of a job.
type posted struct{ postings.Posting }

// Kind implements [river.JobArgs].
func (posted) Kind() string { return "posted" }

func startRiver(ctx context.Context, env postings.Environment) (postings.Instance, error) {
	driver := riverpgxv5.New(env.Pool)
	migrator, err := rivermigrate.New(driver, &rivermigrate.Config{Logger: logger})
	if err != nil {
		return postings.Instance{}, err
	}
	if _, err := migrator.Migrate(ctx, rivermigrate.DirectionUp, nil); err != nil {
		return postings.Instance{}, err
	}

	client, err := river.NewClient(driver, riverConfig(env))
	if err != nil {
		return postings.Instance{}, err
	}
	return postings.Instance{
		Post: func(ctx context.Context, p postings.Posting) (postings.Result, error) {
			return env.PostWithOutbox(ctx, p, func(tx pgx.Tx) error {
				_, err := client.InsertTx(ctx, tx, posted{p}, nil)
				return err
			})
		},
		Stop: func() error { return client.Stop(ctx) },
	}, client.Start(ctx)
}

// riverConfig has as many workers as River's own benchmark. With them, the default FetchCooldown allows
// 20,000 jobs per second. A shorter one would add a NOTIFY, and so a round trip, to more of the inserts.
func riverConfig(env postings.Environment) *river.Config {
	config := &river.Config{
		Logger:  logger,
		Queues:  map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 2000}},
		Workers: river.NewWorkers(),
	}
	if !env.DefaultPolling { // The last jobs of a round may have no NOTIFY, and would wait for up to a second.
		config.FetchPollInterval = river.FetchCooldownDefault
	}

	river.AddWorker(config.Workers, river.WorkFunc(func(_ context.Context, job *river.Job[posted]) error {
		env.Deliver(job.Args.Posting)
		return nil
	}))
	return config
}
