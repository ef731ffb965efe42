package postgres_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

func TestTableFollowsAWidenedColumn(t *testing.T) {
	t.Parallel()
	widenings := []struct {
		change, column, want string
		edit                 func(*movement)
	}{
		{"at TYPE timestamptz", "at AT TIME ZONE 'UTC'", "2026-03-04 05:06:07", func(*movement) {}}, // The old type would only round.
		{"warehouse TYPE bigint", "warehouse", "1099511627776", func(m *movement) { m.Warehouse = 1 << 40 }},
		{"note TYPE varchar(20)", "note", "more than ten bytes", func(m *movement) { m.Note = "more than ten bytes" }},
		{"id TYPE varchar(50)", "length(id)", "50", func(m *movement) { m.ID = strings.Repeat("x", 50) }},
		{"id TYPE text", "length(id)", "51", func(m *movement) { m.ID = strings.Repeat("x", 51) }},
	}

	// Each process has another path and query mode.
	first := newStockTable(t, plainMovements+"ALTER TABLE SCHEMA.movement DROP CONSTRAINT movement_warehouse_fkey, ALTER at TYPE date", nil)
	paths := []commitPath{fromCache, inRound, inTwoWrites, withWindow, withoutRound}
	var processes []stockTable
	for i, mode := range queryModes {
		s := first.anotherProcess(inMode(mode)).on(paths[i])
		s.book(fmt.Sprint(i), "a")
		s.book(fmt.Sprint(i), "b")
		processes = append(processes, s)
	}

	for _, widening := range widenings {
		first.run("ALTER TABLE SCHEMA.movement ALTER " + widening.change)
		m := movementOf(widening.change)
		widening.edit(&m)

		for i, s := range processes {
			outcome, err := s.submit(fmt.Sprint(i), m)
			assert.Must(t, err)
			assert.NoError(t, outcome.Err)
			assert.Equal(t, s.value(fmt.Sprintf("SELECT %s FROM SCHEMA.movement WHERE sku = '%d' AND id = '%s'", widening.column, i, m.ID)), widening.want)
		}
	}
}

func TestTableIsMigratedUnderLoad(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements, nil)

	var callers sync.WaitGroup
	var submitted atomic.Int64
	progress := make(chan struct{})
	done := make(chan struct{})

	for process, path := range []commitPath{inTwoWrites, fromCache, inRound} {
		lanes := s.anotherProcess(nil).on(path).lanesByID()
		for caller := range 6 {
			callers.Go(func() {
				for {
					outcome, err := lanes.Submit(t.Context(), movementOf(fmt.Sprint(3*process+caller%3, "-", submitted.Add(1))))
					assert.NoError(t, err)
					assert.NoError(t, outcome.Err)

					select {
					case progress <- struct{}{}:
					case <-done:
						return
					default:
					}
				}
			})
		}
	}

	for _, change := range []string{"ADD lot text", "ALTER number TYPE bigint", "ADD size int NOT NULL DEFAULT 1", "ALTER note TYPE text", "DROP lot"} {
		s.run("ALTER TABLE SCHEMA.movement " + change)
		for range 30 {
			<-progress
		}
	}
	close(done)
	callers.Wait()

	s.wantNumbered(int(submitted.Load()))
}

// During a rolling deployment, one build has a field that the other lacks.
func TestTableWithAnAddedField(t *testing.T) {
	t.Parallel()
	type withLot struct {
		movement
		Lot string
	}

	old := newStockTable(t, plainMovements, nil)
	old.book("k", "a")
	old.run("ALTER TABLE SCHEMA.movement ADD lot text")

	db := open(t, admin, old.config)
	engine := assert.Value(postgres.OpenTable[withLot](t.Context(), db, "stock", postgres.Table{Name: db.In("SCHEMA.movement"), Key: "sku", ID: "id"}))
	step := func(count int, id string) (int, withLot, error) {
		return count + 1, withLot{movementOf(id), "new"}, nil
	}
	write := outbox.New(identity[string], step, outbox.Config{}).Provide(outbox.OnEngine[withLot](engine))

	outcomes := assert.Value(write.Call(t.Context(), "k", []string{"a", "b"}))
	assert.Equal(t, outcomes[0].Result.Row.Lot, "")
	assert.Equal(t, old.book("k", "b").Duplicate, true)
	assert.Equal(t, old.book("k", "c").Row.Number, 3)
	assert.Equal(t, old.value("SELECT string_agg(id || lot, ' ') FROM SCHEMA.movement"), "bnew")
}

// hold runs sql in a transaction that stays open.
func (s stockTable) hold(sql string) pgx.Tx {
	s.t.Helper()
	tx := assert.Value(newPool(s.t, server.ConnString("postgres"), nil).Begin(s.t.Context()))
	s.t.Cleanup(func() { tx.Rollback(context.Background()) })

	assert.Value(tx.Exec(s.t.Context(), s.db.In(sql)))
	return tx
}

// No connection has prepared a statement, and no deadline ends a wait. So a call returns only through its lock timeout.
func TestTableFailsCallsAsRetryableWhileItIsLocked(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("waits for lock timeouts")
	}

	for _, mode := range queryModes {
		t.Run(mode.String(), func(t *testing.T) {
			t.Parallel()
			s := newStockTable(t, plainMovements, nil)
			s.config.LockTimeout = 100 * time.Millisecond

			for n, migration := range []string{"ALTER TABLE SCHEMA.movement ADD lot text", "CREATE INDEX ON SCHEMA.movement (at)"} {
				lock := s.hold(migration)
				s = s.anotherProcess(inMode(mode))

				var callers sync.WaitGroup
				for key, path := range judgingPaths {
					callers.Go(func() {
						_, err := s.on(path).withoutRetries().submit(key, movementOf(fmt.Sprint(n)))
						if !postgres.IsLockTimeout(err) || failure.IsPermanent(err) || !failure.IsNotWritten(err) {
							t.Errorf("%s: got %v, want a transient refusal", key, err)
						}
					})
				}
				assert.Value(outboxtest.Pay(t.Context(), newReceipts(s.db), outbox.Config{}, "bundled", fmt.Sprint(n)))
				assert.Value(s.engine.Read(t.Context(), "cache"))
				callers.Wait()

				assert.Must(t, lock.Commit(t.Context()))
				for key, path := range judgingPaths {
					assert.Equal(t, s.on(path).book(key, fmt.Sprint(n)).Row.Number, n+1)
				}
			}
		})
	}
}

// lockTimeouts signals the lock timeouts that the connections of a pool get.
type lockTimeouts chan struct{}

func (l lockTimeouts) watch(c *pgxpool.Config) {
	c.ConnConfig.OnPgError = func(_ *pgconn.PgConn, err *pgconn.PgError) bool {
		if postgres.IsLockTimeout(err) {
			select {
			case l <- struct{}{}:
			default:
			}
		}
		return true
	}
}

// Some callers are blocked in their read, and others, which have a cache or a window, in their write. None gets a round,
// because a round may take the last connection until its brief lock timeout.
func TestTableLeavesTheApplicationAConnectionDuringAMigration(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("waits for lock timeouts")
	}

	timeouts := make(lockTimeouts)
	s := newStockTable(t, plainMovements, timeouts.watch)
	s.store = outbox.OnEngine[movement](postgres.WithoutRounds[movement](s.engine))
	paths := []commitPath{withoutRound, fromCache, withWindow}
	const keys = 24
	for key := range keys / 2 {
		s.on(paths[key%3]).book(fmt.Sprint(key), "before")
	}

	lock := s.hold("ALTER TABLE SCHEMA.movement ADD lot text")
	var callers sync.WaitGroup
	for key := range keys {
		callers.Go(func() {
			assert.NoError(t, assert.Err(s.on(paths[key%3]).submit(fmt.Sprint(key), movementOf("during"))))
		})
	}

	const waiting = "SELECT count(*) < 4 FROM pg_locks WHERE relation = 'SCHEMA.movement'::regclass AND NOT granted"
	for range 30 {
		<-timeouts
		for range 20 { // The timeout has just freed a connection, so the first count proves little.
			assert.Equal(t, s.value(waiting), "true")
		}
		run(t, s.db.Pool(), "SELECT 1")
	}

	assert.Must(t, lock.Commit(t.Context()))
	callers.Wait()
	s.wantNumbered(keys + keys/2)
}

func TestTableWaitsForALockedRowWhileOtherKeysGoOn(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements, nil)
	s.config.LockTimeout = storetest.Patience // The call has only one attempt.
	s = s.anotherProcess(nil)

	for key, path := range judgingPaths {
		s.on(path).book(key, "first")

		for id, locked := range map[string]string{"record": "SCHEMA.record WHERE key = '" + key + "'", "parent": "SCHEMA.warehouse WHERE id = 2"} {
			lock := s.hold("SELECT FROM " + locked + " FOR UPDATE")
			m := movementOf(id)
			m.Warehouse = 2
			result := make(chan error, 1)
			go func() { result <- assert.Err(s.on(path).withoutRetries().submit(key, m)) }()

			// A round gives up sooner.
			waiting := fmt.Sprintf(`SELECT count(*) FROM pg_stat_activity
				WHERE %d = ANY (pg_blocking_pids(pid)) AND query_start < now() - interval '50 ms'`, lock.Conn().PgConn().PID())
			storetest.Until(t, "the write waits", func() bool { return s.value(waiting) != "0" || len(result) > 0 })
			s.book("another", key+id)
			assert.Equal(t, len(result), 0)

			assert.Must(t, lock.Rollback(t.Context()))
			assert.NoError(t, <-result)
		}
	}
}

// The writes that hang have all slots, as they would on dead connections.
func TestTableGoesOnBesideHangingWrites(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("waits for a slot")
	}

	s := newStockTable(t, plainMovements+`
		CREATE FUNCTION SCHEMA.hang() RETURNS trigger LANGUAGE plpgsql SET lock_timeout = 0
			AS $$ BEGIN PERFORM FROM SCHEMA.warehouse WHERE id = 2 FOR SHARE; RETURN NULL; END $$;
		CREATE TRIGGER hang AFTER INSERT ON SCHEMA.movement FOR EACH ROW WHEN (NEW.id = 'hangs') EXECUTE FUNCTION SCHEMA.hang()`,
		func(c *pgxpool.Config) { c.MaxConns = 2 })

	lock := s.hold("SELECT FROM SCHEMA.warehouse WHERE id = 2 FOR UPDATE")
	result := make(chan error, 1)
	go func() { result <- assert.Err(s.on(withoutRound).withoutRetries().submit("a", movementOf("hangs"))) }()

	waiting := fmt.Sprintf("SELECT count(*) FROM pg_stat_activity WHERE %d = ANY (pg_blocking_pids(pid))", lock.Conn().PgConn().PID())
	storetest.Until(t, "the write waits", func() bool { return s.value(waiting) != "0" || len(result) > 0 })
	s.on(withoutRound).withoutRetries().book("b", "goes on")

	assert.Must(t, lock.Rollback(t.Context()))
	assert.NoError(t, <-result)
}
