package postgres_test

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/servicetest"
	"github.com/goferry/goferry/internal/testenv/pgserver"
	"github.com/goferry/goferry/projected"
)

// newSynchronousCluster returns a cluster whose commits wait for its standby.
func newSynchronousCluster(t *testing.T) *cluster {
	c := newCluster(t)
	c.standby = assert.Value(c.primary.Standby())
	run(t, c.pool, "ALTER SYSTEM SET synchronous_standby_names = '*'")
	run(t, c.pool, "SELECT pg_reload_conf()")
	storetest.Until(t, "a synchronous standby", func() bool { return c.has("pg_stat_replication WHERE sync_state = 'sync'") })
	return c
}

func (c *cluster) has(from string, args ...any) bool {
	return assert.Value(c.pool.Exec(c.t.Context(), "SELECT FROM "+from, args...)).RowsAffected() > 0
}

// process opens a DB that follows the failover, and whose sessions have this setting.
func (c *cluster) process(setting, value string) *postgres.DB {
	pool := newPool(c.t, c.primary.ConnString("postgres"), func(config *pgxpool.Config) {
		config.BeforeConnect = c.pool.Config().BeforeConnect
		config.ConnConfig.RuntimeParams[setting] = value
	})
	return open(c.t, pool, postgres.Config{})
}

// interrupted opens a DB whose commits are visible without the standby, like those whose wait for it was interrupted.
func (c *cluster) interrupted() *postgres.DB { return c.process("synchronous_commit", "local") }

// failOver replaces the primary with the standby, which was down and gets no further writes.
func (c *cluster) failOver() {
	c.primary.Quit()
	assert.Must(c.t, c.standby.Run())
	run(c.t, newPool(c.t, c.standby.ConnString("postgres"), nil), "SELECT pg_promote()")
	c.promote()
}

// isWaiting reports whether a session with this application name waits for the standby.
func (c *cluster) isWaiting(name string) bool {
	return c.has("pg_stat_activity WHERE wait_event = 'SyncRep' AND application_name = $1", name)
}

// startWaiting starts call, and checks that it waits for the standby in a session with this application name.
func (c *cluster) startWaiting(name string, call func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- call() }()

	storetest.Until(c.t, "a wait for the standby", func() bool {
		return len(done) > 0 || c.isWaiting(name)
	})
	if len(done) > 0 {
		c.t.Errorf("%s has answered without the standby", name)
	}
	return done
}

// Only the primary has the input x when other processes are asked about it, and then the primary is lost.
func TestDurableAnswers_NoDesignLosesAnAcknowledgedDuplicate(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), newSynchronousCluster(t)

	type scene struct {
		first, second, poller numbering
		resubmitted           <-chan error
	}
	scenes := map[string]*scene{}
	interrupted := c.interrupted()
	for name, start := range designs {
		s := &scene{first: start(t, interrupted, name), second: start(t, c.process("application_name", name), name)}
		if s.second.await != nil {
			s.poller = start(t, c.process("application_name", name+" poller"), name)
		}
		assert.Equal(t, assert.Value(s.second.submit(ctx, "old")), 1)
		scenes[name] = s
	}

	c.standby.Quit()
	for name, s := range scenes {
		assert.Equal(t, assert.Value(s.first.submit(ctx, "x")), 2)
		s.resubmitted = c.startWaiting(name, func() error { return assert.Err(s.second.submit(ctx, "x")) })

		if s.poller.await != nil {
			pollCtx, cancel := context.WithCancel(ctx)
			polled := c.startWaiting(name+" poller", func() error { return assert.Err(s.poller.await(pollCtx, "k", "x")) })
			cancel()
			assert.ErrorIs(t, <-polled, context.Canceled)
		}
	}

	c.failOver()
	promoted := open(t, c.pool, postgres.Config{})
	for name, s := range scenes {
		t.Run(name, func(t *testing.T) {
			if <-s.resubmitted != nil {
				storetest.Until(t, "an acknowledgement", func() bool { return assert.Err(s.second.submit(ctx, "x")) == nil })
			}
			assert.Equal(t, assert.Value(designs[name](t, promoted, name).submit(ctx, "next")), 3)
		})
	}
}

func TestDurableAnswers_TheNewPrimaryDoesNotConfirmAReadFromTheOld(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), newSynchronousCluster(t)
	first, second := newIDStore(c.interrupted(), "test"), newIDStore(open(t, c.pool, postgres.Config{}), "test")
	c.standby.Quit()
	assert.Value(numberIDs.Provide(first).Call(ctx, "k", []string{"x"}))

	write, failOver := numberIDs, sync.OnceFunc(c.failOver)
	write.Step = func(record idList, id string) (idList, int, bool) {
		failOver()
		return numberIDs.Step(record, id)
	}

	assert.Value(write.Provide(second).Call(ctx, "k", []string{"x"}))
	assert.EqualSlices(t, assert.Value(second.Read(ctx, "k")).Body, []string{"x"})
}

func TestOnlyABatchWithoutAWriteCommitsABarrier(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), newSynchronousCluster(t)

	for level, perAnswer := range map[string]uint64{"on": 1, "local": 0} {
		db := c.process("synchronous_commit", level)
		for name, start := range designs {
			t.Run(level+"/"+name, func(t *testing.T) {
				n := start(t, db, level+"_"+name)
				before := db.Barriers()

				assert.Value(n.submit(ctx, "a"))
				assert.Value(n.submit(ctx, "a", "b"))
				assert.Equal(t, db.Barriers()-before, 0)

				assert.Value(n.submit(ctx, "a", "b"))
				assert.Equal(t, db.Barriers()-before, perAnswer)

				if n.await != nil {
					assert.Equal(t, assert.Value(n.await(ctx, "k", "new")), projected.Unknown)
					assert.Equal(t, assert.Value(n.await(ctx, "k", "a")), projected.Projected)
					assert.Equal(t, db.Barriers()-before, 2*perAnswer)
				}
			})
		}
	}
}

// While the synchronous standby is absent, a commit is interrupted. It is visible, but its retry
// must not find it before a standby has it.
func TestDuplicateWaitsForTheStandby(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts two servers")
	}
	primary := assert.Value(pgserver.Start("synchronous_standby_names = '*'"))
	t.Cleanup(func() { primary.Close() })
	local := newPool(t, primary.ConnString("postgres")+" synchronous_commit=local", nil)
	assert.Must(t, postgres.Migrate(t.Context(), local, postgres.Config{}))
	run(t, local, `CREATE ROLE app LOGIN; GRANT USAGE ON SCHEMA goferry TO app;
		GRANT ALL ON ALL TABLES IN SCHEMA goferry TO app; GRANT ALL ON ALL SEQUENCES IN SCHEMA goferry TO app`)
	db := open(t, newPool(t, primary.ConnString("postgres")+" user=app", nil), postgres.Config{})
	logs, records := durable.NewLog[string, int, string, string](db.Kind("test")), kinds[0].Of(db)

	waits := func() bool {
		return assert.Value(local.Exec(t.Context(), "SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND usename = 'app'")).RowsAffected() > 0
	}
	for i, call := range []func(context.Context) error{
		func(ctx context.Context) error {
			_, err := logs.Commit(ctx, "k", emptyLog, appended(emptyLog))
			return err
		},
		func(ctx context.Context) error { _, err := records.Commit(ctx, "k", none(), logOf("a")); return err },
		func(ctx context.Context) error { _, err := logs.ReadFor(ctx, "k", []string{"0"}); return err },
		func(ctx context.Context) error { _, err := records.Read(ctx, "k"); return err },
	} {
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- call(ctx) }()
		storetest.Until(t, "a wait for the standby", func() bool { return len(done) > 0 || waits() })
		cancel()
		if err := <-done; !errors.Is(err, backends.ErrUnknown) {
			t.Fatalf("call %d: got %v, want it unknown", i, err)
		}
		storetest.Until(t, "the end of its transaction", func() bool {
			return assert.Value(local.Exec(t.Context(), "SELECT FROM pg_stat_activity WHERE backend_xid IS NOT NULL AND usename = 'app'")).RowsAffected() == 0
		})
	}
	assert.Equal(t, assert.Value(logs.ReadFor(t.Context(), "k", []string{"new"})).Len, 1) // No duplicate, no wait.

	standby := assert.Value(primary.Standby())
	t.Cleanup(func() { standby.Close() })
	before := db.Stats().Transactions
	_, found := assert.Value(logs.ReadFor(t.Context(), "k", []string{"0"})).Find("0")
	mustRead(t, records, "k")
	assert.Equal(t, printed(found, len(mustRead(t, records, "k").Body.Entries), db.Stats().Transactions-before), "true 1 2")

	t.Run("retention", func(t *testing.T) { servicetest.RetentionRemoves(t, db, "counter") })
}
