package postgres_test

import (
	"context"
	"errors"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/servicetest"
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

// cluster is a primary with goferry's tables, and a pool that follows its failover.
type cluster struct {
	t                *testing.T
	primary, standby *pgserver.Server
	host             atomic.Pointer[string]
	pool             *pgxpool.Pool
}

func newCluster(t *testing.T) *cluster {
	if testing.Short() {
		t.Skip("starts two servers")
	}
	c := &cluster{t: t, primary: assert.Value(pgserver.Start())}
	t.Cleanup(func() {
		c.primary.Close()
		if c.standby != nil {
			c.standby.Close()
		}
	})
	c.host.Store(new(filepath.Dir(c.primary.Socket())))
	c.pool = newPool(t, c.primary.ConnString("postgres"), func(config *pgxpool.Config) {
		config.BeforeConnect = func(_ context.Context, conn *pgx.ConnConfig) error { conn.Host = *c.host.Load(); return nil }
	})
	assert.Must(t, postgres.Migrate(t.Context(), c.pool, postgres.Config{}))
	return c
}

// detach makes a standby that receives no further writes, and returns a pool of it.
func (c *cluster) detach() *pgxpool.Pool {
	c.standby = assert.Value(c.primary.Standby())
	pool := newPool(c.t, c.standby.ConnString("postgres"), nil)
	run(c.t, pool, "SELECT pg_promote()")
	return pool
}

// promote stops the primary, and sends the pool to the standby.
func (c *cluster) promote() {
	c.primary.Quit()
	c.host.Store(new(filepath.Dir(c.standby.Socket())))
	c.pool.Reset()
}

// Law NoDeliveryOutlivesItsSender: the process keeps running, and delivers nothing for a debit that
// the standby lacks.
func TestNoDeliveryOutlivesItsSender(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	servicetest.Failover(t, servicetest.Cluster{DB: open(t, c.pool, postgres.Config{}), Detach: func() { c.detach() }, Promote: c.promote})
}

// Law UniqueFences: a standby is promoted without the last writes, and its sequence repeats their
// fences. The process that made them keeps running, and must not build on them.
func TestFailoverRepeatsNoFence(t *testing.T) {
	t.Parallel()
	ctx, config, c := t.Context(), postgres.Config{}, newCluster(t)
	pool := c.pool
	sums := goferry.Define("sums", func(_, n int) ([]int, error) { return []int{n}, nil }, func(sum, n int) int { return sum + n })
	db := open(t, pool, config)
	logs, records, service := newLogs(db), kinds[0].Of(db), assert.Value(goferry.Open(ctx, db, sums))
	defer service.Close(ctx)
	keptLog := assert.Value(logs.Commit(ctx, "k", emptyLog, appended(emptyLog)))
	assert.Value(service.Submit(ctx, "k", "kept", 1))

	promoted := c.detach()
	other := open(t, promoted, config)
	otherService := assert.Value(goferry.Open(ctx, other, sums))
	defer otherService.Close(ctx)
	for _, p := range []*pgxpool.Pool{pool, promoted} { // As if other keys had been written.
		run(t, p, db.In("SELECT setval('SCHEMA.fence', 1000)"))
	}
	assert.Value(service.Submit(ctx, "k", "lost", 40_000))
	assert.Value(otherService.Submit(ctx, "k", "new", 8))
	lostLog, lostRecord := assert.Value(logs.Commit(ctx, "k", keptLog, appended(keptLog))), assert.Value(records.Commit(ctx, "k", none(), logOf("lost")))
	log := assert.Value(newLogs(other).Read(ctx, "k"))
	log, record := assert.Value(newLogs(other).Commit(ctx, "k", log, appended(log))), assert.Value(kinds[0].Of(other).Commit(ctx, "k", none(), logOf("new")))
	assert.Equal(t, printed(db.Stored(lostLog.Fence), other.Stored(log.Fence), db.Stored(lostRecord.Fence), other.Stored(record.Fence)), "1002 1002 1003 1003")

	c.promote()
	_, recordErr := records.Commit(ctx, "k", lostRecord, logOf("late"))
	_, logErr := logs.Commit(ctx, "k", lostLog, appended(lostLog))
	// The checkpoint's row is the same on both servers, but the entry that was delivered is lost.
	_, moveErr := db.Engine("test").MoveMark(ctx, "k", lostLog.Marks[0], backends.Move{Shown: 2})
	for name, err := range map[string]error{"record": recordErr, "log": logErr, "checkpoint": moveErr} {
		if !errors.Is(err, backends.ErrConflict) {
			t.Errorf("%s: got %v, want a conflict", name, err)
		}
	}
	assert.Value(service.Submit(ctx, "k", "late", 1))
	sum, _, err := otherService.State(ctx, "k")
	assert.Equal(t, printed(sum, err, len(assert.Value(otherService.History(ctx, "k", 0, 10)))), "10 <nil> 3")
}

// Law UniqueFences: tables that are recreated on a running server, as by pg_restore, repeat their fences too.
func TestRestoreRepeatsNoFence(t *testing.T) {
	t.Parallel()
	ctx, config := t.Context(), newSchema(t)
	records := kinds[0].Of(open(t, admin, config))
	lost := assert.Value(records.Commit(ctx, "k", none(), logOf("lost")))
	run(t, admin, `DROP SCHEMA "`+config.Schema+`" CASCADE`)
	assert.Must(t, postgres.Migrate(ctx, admin, config))
	assert.Value(records.Commit(ctx, "k", none(), logOf("new")))
	if _, err := records.Commit(ctx, "k", lost, logOf("late")); !errors.Is(err, backends.ErrConflict) {
		t.Errorf("got %v, want a conflict", err)
	}
}
