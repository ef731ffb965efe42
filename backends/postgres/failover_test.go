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
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

// L32: a standby is promoted without the last writes, and its sequence repeats their fences. The
// process that made them keeps running, and must not build on them.
func TestFailoverRepeatsNoFence(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts two servers")
	}
	ctx, config, primary := t.Context(), postgres.Config{}, must(pgserver.Start())
	t.Cleanup(func() { primary.Close() })
	var host atomic.Pointer[string]
	host.Store(new(filepath.Dir(primary.Socket())))
	pool := newPool(t, primary.ConnString("postgres"), func(c *pgxpool.Config) {
		c.BeforeConnect = func(_ context.Context, c *pgx.ConnConfig) error { c.Host = *host.Load(); return nil }
	})
	sums := goferry.Define("sums", func(_, n int) ([]int, error) { return []int{n}, nil }, func(sum, n int) int { return sum + n })
	noError(t, postgres.Migrate(ctx, pool, config))
	db := open(t, pool, config)
	logs, records, service := newLogs(db), kinds[0].Of(db), must(goferry.Open(ctx, db, sums))
	defer service.Close(ctx)
	keptLog := must(logs.Commit(ctx, "k", emptyLog, appended(emptyLog)))
	must(service.Submit(ctx, "k", "kept", 1))

	standby := must(primary.Standby())
	t.Cleanup(func() { standby.Close() })
	promoted := newPool(t, standby.ConnString("postgres"), nil)
	run(t, promoted, "SELECT pg_promote()")
	other := open(t, promoted, config)
	otherService := must(goferry.Open(ctx, other, sums))
	defer otherService.Close(ctx)
	for _, p := range []*pgxpool.Pool{pool, promoted} { // As if other keys had been written.
		run(t, p, db.In("SELECT setval('SCHEMA.fence', 1000)"))
	}
	must(service.Submit(ctx, "k", "lost", 40_000))
	must(otherService.Submit(ctx, "k", "new", 8))
	lostLog, lostRecord := must(logs.Commit(ctx, "k", keptLog, appended(keptLog))), must(records.Commit(ctx, "k", none(), logOf("lost")))
	log := must(newLogs(other).Read(ctx, "k"))
	log, record := must(newLogs(other).Commit(ctx, "k", log, appended(log))), must(kinds[0].Of(other).Commit(ctx, "k", none(), logOf("new")))
	wantText(t, "1002 1002 1003 1003", db.Stored(lostLog.Fence), other.Stored(log.Fence), db.Stored(lostRecord.Fence), other.Stored(record.Fence))

	host.Store(new(filepath.Dir(standby.Socket())))
	pool.Reset()
	_, recordErr := records.Commit(ctx, "k", lostRecord, logOf("late"))
	_, logErr := logs.Commit(ctx, "k", lostLog, appended(lostLog))
	// The checkpoint's row is the same on both servers, but the entry that was delivered is lost.
	_, moveErr := db.Engine("test").MoveMark(ctx, "k", lostLog.Marks[0], backends.Move{Shown: 2})
	for name, err := range map[string]error{"record": recordErr, "log": logErr, "checkpoint": moveErr} {
		if !errors.Is(err, backends.ErrConflict) {
			t.Errorf("%s: got %v, want a conflict", name, err)
		}
	}
	must(service.Submit(ctx, "k", "late", 1))
	sum, _, err := otherService.State(ctx, "k")
	wantText(t, "10 <nil> 3", sum, err, len(must(otherService.History(ctx, "k", 0, 10))))
}

// L32: tables that are recreated on a running server, as by pg_restore, repeat their fences too.
func TestRestoreRepeatsNoFence(t *testing.T) {
	t.Parallel()
	ctx, config := t.Context(), newSchema(t)
	records := kinds[0].Of(open(t, admin, config))
	lost := must(records.Commit(ctx, "k", none(), logOf("lost")))
	run(t, admin, `DROP SCHEMA "`+config.Schema+`" CASCADE`)
	noError(t, postgres.Migrate(ctx, admin, config))
	must(records.Commit(ctx, "k", none(), logOf("new")))
	if _, err := records.Commit(ctx, "k", lost, logOf("late")); !errors.Is(err, backends.ErrConflict) {
		t.Errorf("got %v, want a conflict", err)
	}
}
