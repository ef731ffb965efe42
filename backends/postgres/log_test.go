package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
)

// Laws UniqueFences, UniqueIDs, DenseOffsets, MonotonicCheckpoints, DiscoverableBacklog,
// EveryViewTracked, RecordedSkips, SafeTrimming and AtomicDeletion: see storetest.Logs. Its stores
// are kinds of one schema, with the same keys and the same views, which never meet (law Isolation).
func TestLogs(t *testing.T) {
	t.Parallel()
	config := newSchema(t)
	config.Durability = postgres.Relaxed // Nothing here is about syncs.
	db := open(t, newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
		c.ConnConfig.RuntimeParams["synchronous_commit"] = "off"
	}), config)
	enginetest.Logs(t, db.Kind, enginetest.Options{})
}

// race is what two processes do with the log of one key. The first has its transaction open, and
// the second waits for it.
type race struct {
	*testing.T
	config postgres.Config
	db     *postgres.DB
	store  *logs
	tx     pgx.Tx // of the first
}

func newRace(t *testing.T) race {
	t.Helper()
	config := newSchema(t)
	pool := newPool(t, server.ConnString("postgres"), nil) // A race that waits for a connection of another may wait for ever.
	db := open(t, pool, config)
	tx, err := pool.Begin(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tx.Rollback(context.Background()) })
	return race{t, config, db, newLogs(db), tx}
}

// run has second wait for first, if it does.
func (r race) run(first, second func() error) {
	r.Helper()
	if err := first(); err != nil {
		r.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- second() }()
	storetest.Until(r, "a wait for a lock", func() bool { return len(done) > 0 || lockWait(r.T, r.db.Pool(), r.config) > 0 })
	if err := errors.Join(r.tx.Commit(r.Context()), <-done); err != nil {
		r.Error(err)
	}
}

// appended is a log with one more entry.
func appended(log backends.Log[int, string, string]) backends.Log[int, string, string] {
	return log.Append(fmt.Sprint(log.Len), "0", 0)
}

func (r race) wantBehind(view string, shown int64) {
	r.Helper()
	log, err := r.store.Read(r.Context(), "k")
	mark, ok := log.Mark(view)
	if err != nil || !ok || !mark.Behind || mark.Shown != shown {
		r.Errorf("got %+v, %v, want %d shown, and the view behind", mark, err, shown)
	}
	if keys, err := listed(r.store.Behind(r.Context(), view)); err != nil || !slices.Equal(keys, []string{"k"}) {
		r.Errorf("got %v, %v listed, want k", keys, err)
	}
}

// Law EveryViewTracked: a view is registered while a commit that creates a key is not committed yet.
func TestRegisterAfterACommit(t *testing.T) {
	t.Parallel()
	r := newRace(t)
	r.run(func() error { return r.db.AppendIn(t.Context(), r.tx, "k", 0, 0) },
		func() error { return r.store.Register(t.Context(), "late") })
	r.wantBehind("late", 0)
}

// Law BoundedWork: a read, a commit and a move fetch as many rows of each table from a log with
// 10,000 entries as from one with 100.
func TestLogsCostTheirBatches(t *testing.T) {
	t.Parallel()
	fetched := func(length int) string {
		r := newRace(t)
		log := backends.Log[int, string, string]{}
		var ids []string
		for n := range length {
			log = appended(log)
			if n >= length-50 {
				ids = append(ids, fmt.Sprint(n), fmt.Sprint("new", n))
			}
		}
		log, err := r.store.Commit(t.Context(), "k", backends.Log[int, string, string]{}, log)
		if err != nil {
			t.Fatal(err)
		}
		err = errors.Join(
			r.db.ReadIn(t.Context(), r.tx, "k", ids),
			r.db.AppendIn(t.Context(), r.tx, "k", log.Fence, log.Len),
			r.db.MoveIn(t.Context(), r.tx, "k", log.Marks[0], log.Len+1))
		var got string
		if err == nil {
			err = r.tx.QueryRow(t.Context(), `SELECT string_agg(concat(relname, ' ', seq_tup_read + coalesce(idx_tup_fetch, 0)), ', ' ORDER BY relname)
				FROM pg_stat_xact_user_tables WHERE schemaname = $1`, r.config.Schema).Scan(&got)
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Log(length, "entries:", got)
		return got
	}
	if few, many := fetched(100), fetched(10_000); few != many {
		t.Errorf("got %s, want %s as with 100 entries", many, few)
	}
}
