package postgres_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/internal/testenv/pgserver"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/sim"
)

type (
	receiptStore = outbox.Store[outboxtest.Receipt]
	receiptTable = outbox.Table[outboxtest.Receipt]
)

func newReceipts(db *postgres.DB) *receiptStore {
	return outbox.OnEngine[outboxtest.Receipt](db.Kind("test"))
}

func receiptsWithoutRounds(db *postgres.DB) *receiptStore {
	return storesOf[outboxtest.Receipt](db.Kind("test")).on(withoutRound)
}

func writeReceipts(db *postgres.DB) error { return outboxtest.WriteForever(db.Kind("test")) }

func TestOutboxKitWithoutRounds(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("kills servers")
	}
	testOutboxKit(t, outbox.Config{}, receiptsWithoutRounds, "serve and write outbox")
}

// testOutboxKit runs the whole kit. child is the role of the process that it kills.
func testOutboxKit(t *testing.T, config outbox.Config, store func(*postgres.DB) *receiptStore, child string) {
	t.Helper()
	s := schema[*receiptStore]{of: store, config: newSchema(t), server: server}

	kit := sim.ForOutbox(s.open, config, outboxtest.ReceiptOf)
	tellOutbox(s, kit)
	kit.Child = sim.Child[receiptTable]{
		Start: starts(child),
		Open:  func(t *testing.T, dir string) receiptTable { return s.leftByServer(t, dir) },
	}
	kit.Test(t)
}

type outboxKit[Row any] = sim.Kit[outbox.Table[Row], error, string, string, string, outbox.Record[[]string, Row], outbox.Result[Row]]

// tellOutbox is [tell] for an outbox.
func tellOutbox[Row any](s schema[*outbox.Store[Row]], kit *outboxKit[Row]) {
	kit.Histories = 20
	kit.SecondHandle = func(t *testing.T, _ outbox.Table[Row]) outbox.Table[Row] { return s.open(t) }
	kit.Server.Address = func(*testing.T) string { return server.Socket() }
	kit.Server.Dial = func(t *testing.T, at string) outbox.Table[Row] { return s.on(t, connStringOf(at)) }
}

func TestOneWriteSimulation(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("makes thousands of requests")
	}
	outboxtest.SimulateMixed(t, 20, newDB(t, nil).Kind("test"))
}

func TestRoundTripsWithoutRounds(t *testing.T) {
	t.Parallel()
	config := newSchema(t)

	synctest.Test(t, func(t *testing.T) {
		var sent statements
		store := newReceipts(open(t, newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
			c.ConnConfig.Tracer = &sent
			c.MaxConns = 1
		}), config))
		synctest.Wait()

		// The batches are of a new key, of one row, of two rows, and of a duplicate.
		tripsOf := func(key string) (trips []int64) {
			for _, ids := range [][]string{{"a"}, {"b"}, {"c", "d"}, {"a"}} {
				sent.trips.Store(0)
				assert.Value(outboxtest.Pay(t.Context(), store, outbox.Config{}, key, ids...))
				trips = append(trips, sent.trips.Load())
			}
			return trips
		}
		assert.Equal(t, fmt.Sprint(tripsOf("while the connection prepares its statements")), "[3 3 3 1]")
		assert.Equal(t, fmt.Sprint(tripsOf("afterwards")), "[2 2 2 1]")
	})
}

const (
	addRowCheck  = `ALTER TABLE SCHEMA.view_row ADD CONSTRAINT reject CHECK (id <> 'bad') NOT VALID`
	dropRowCheck = `ALTER TABLE SCHEMA.view_row DROP CONSTRAINT reject`
)

// rejectsRows checks the one write while the SQL add, which drop undoes, makes db reject the row "bad".
func rejectsRows(t *testing.T, db *postgres.DB, add, drop string) {
	t.Helper()
	obstruct := func() (repair func()) {
		run(t, admin, db.In(add))
		return func() { run(t, admin, db.In(drop)) }
	}
	outboxtest.FallsBack(t, db.Kind("test"), "bad", obstruct)

	obstruct()
	outboxtest.AllOrNothing(t, db.Kind("test"), outboxtest.StoredRows("bad")[0])
}

func TestAllOrNothing_WithARejectedRow(t *testing.T) {
	t.Parallel()
	const (
		function = `CREATE FUNCTION SCHEMA.reject() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''no''; END';`
		trigger  = function + `CREATE CONSTRAINT TRIGGER reject AFTER INSERT ON SCHEMA.view_row `
		action   = ` FOR EACH ROW WHEN (NEW.id = 'bad') EXECUTE FUNCTION SCHEMA.reject()`
		drop     = `DROP FUNCTION SCHEMA.reject CASCADE`
	)

	t.Run("constraint", func(t *testing.T) { rejectsRows(t, newDB(t, nil), addRowCheck, dropRowCheck) })
	t.Run("trigger", func(t *testing.T) { rejectsRows(t, newDB(t, nil), trigger+action, drop) })
	t.Run("deferred trigger", func(t *testing.T) { rejectsRows(t, newDB(t, nil), trigger+"INITIALLY DEFERRED"+action, drop) })
	t.Run("partitions", func(t *testing.T) {
		rejectsRows(t, newPartitionedDB(t, map[string]string{"record": "key", "view_row": "id"}), addRowCheck, dropRowCheck)
	})
}

// Each write of a batch has its own result, and only the winners leave rows.
func TestAllOrNothing_InASharedStatement(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	run(t, admin, db.In(addRowCheck))

	write := func(keys, ids []string, fences []backends.Fence, want ...error) []backends.Fence {
		t.Helper()
		fences, errs := db.CommitRowsTogether(t.Context(), keys, fences, outboxtest.StoredRows(ids...))
		for i, err := range errs {
			assert.ErrorIs(t, err, want[i])
		}
		return fences
	}
	keys := []string{"y", "x", "y"}

	fences := write(keys, []string{"a", "b", "lost"}, []backends.Fence{0, 0, 0}, nil, nil, backends.ErrConflict)
	fences[2] = fences[0]
	fences = write(keys, []string{"c", "d", "lost"}, fences, nil, nil, backends.ErrConflict)
	last := write(keys[:2], []string{"bad", "e"}, fences, backends.ErrInvalid, nil)

	outboxtest.WantStored(t, db.Kind("test"), "y", fences[0], "c", "a", "c")
	outboxtest.WantStored(t, db.Kind("test"), "x", last[1], "e", "b", "d", "e")
}

func TestOneWriteInEachQueryMode(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("repeats tests in each mode")
	}
	for _, mode := range queryModes {
		t.Run(mode.String(), func(t *testing.T) {
			db := newDB(t, func(c *pgxpool.Config) {
				c.ConnConfig.DefaultQueryExecMode = mode
				c.MaxConns = 1
			})
			commitsWhileRowsAreLocked(t, db, withoutRound)
			rejectsRows(t, db, addRowCheck, dropRowCheck)
		})
	}
}

// commitsWhileRowsAreLocked takes the lock of CREATE INDEX. That meets new statements, a prepared one, and one that has failed.
func commitsWhileRowsAreLocked(t *testing.T, db *postgres.DB, path commitPath) {
	t.Helper()
	ctx, store, config := t.Context(), storesOf[outboxtest.Receipt](db.Kind("test")).on(path), path.config

	for _, id := range []string{"new key", "old key", "free", "prepared", "failed"} {
		if id == "free" {
			assert.Value(outboxtest.Pay(ctx, store, config, "k", id))
			continue
		}

		tx := assert.Value(admin.Begin(ctx))
		defer tx.Rollback(ctx)
		assert.Value(tx.Exec(ctx, db.In("LOCK SCHEMA.view_row IN SHARE MODE")))

		var outcomes []outbox.Outcome[outboxtest.Receipt]
		done := make(chan error, 1)
		go func() {
			var err error
			outcomes, err = outboxtest.Pay(ctx, store, config, "k", id)
			done <- err
		}()
		storetest.Until(t, "the commit of "+id, func() bool {
			return assert.Value(tx.Exec(ctx, db.In("SELECT FROM SCHEMA.record WHERE behind"))).RowsAffected() == 1
		})

		assert.Must(t, tx.Rollback(ctx))
		assert.Must(t, <-done)
		assert.Equal(t, outcomes[0].Status, projected.Projected)
	}
	assert.Equal(t, len(assert.Value(store.Rows(ctx, "k"))), 5)
}

func TestOneWriteLeavesALockedRecordToCommit(t *testing.T) {
	t.Parallel()
	ctx, db := t.Context(), newDB(t, nil)
	engine, store := db.Engine("test"), receiptsWithoutRounds(db)
	assert.Value(outboxtest.Pay(ctx, store, outbox.Config{}, "k", "a"))
	fence := assert.Value(engine.Read(ctx, "k")).Fence

	tx := assert.Value(db.Pool().Begin(ctx))
	defer tx.Rollback(ctx)
	assert.Value(tx.Exec(ctx, db.In("SELECT FROM SCHEMA.record FOR UPDATE")))

	// Once the lock is known, nothing is sent.
	for _, want := range []uint64{1, 0} {
		before := db.Stats().Transactions
		assert.ErrorIs(t, assert.Err(engine.CommitWithRows(ctx, "k", fence, []byte("{}"), nil)), backends.ErrRefused)
		assert.Equal(t, db.Stats().Transactions-before, want)
		db.FindLocked(ctx, "k")
	}

	assert.Must(t, tx.Rollback(ctx))
	assert.Value(outboxtest.Pay(ctx, store, outbox.Config{}, "k", "b"))
	before := db.Stats().Transactions
	assert.Value(outboxtest.Pay(ctx, store, outbox.Config{}, "k", "c"))
	assert.Equal(t, db.Stats().Transactions-before, 1)
}

// Law UniqueFences: the recreated tables repeat the stored fence.
func TestOneWriteConflictsAfterARestore(t *testing.T) {
	t.Parallel()
	ctx, config := t.Context(), newSchema(t)
	engine := open(t, admin, config).Engine("test")
	lost := assert.Value(engine.CommitWithRows(ctx, "k", 0, []byte("lost"), nil))

	run(t, admin, `DROP SCHEMA "`+config.Schema+`" CASCADE`)
	assert.Must(t, postgres.Migrate(ctx, admin, config))
	fence := assert.Value(engine.CommitWithRows(ctx, "k", 0, []byte("new"), nil))

	for _, ids := range [][]string{{"a"}, {"a", "b"}} {
		_, err := engine.CommitWithRows(ctx, "k", lost, []byte("late"), outboxtest.StoredRows(ids...))
		assert.ErrorIs(t, err, backends.ErrConflict)
	}
	outboxtest.WantStored(t, engine, "k", fence, "new")
}

// A write is interrupted while the synchronous standby is absent. Its row is visible, but must not be acknowledged.
func TestDuplicateOfOneWriteWaitsForTheStandby(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a server")
	}
	primary := assert.Value(pgserver.Start("synchronous_standby_names = '*'"))
	t.Cleanup(func() { primary.Close() })
	local := newPool(t, primary.ConnString("postgres")+" synchronous_commit=local", nil)
	assert.Must(t, postgres.Migrate(t.Context(), local, postgres.Config{}))

	pool := newPool(t, primary.ConnString("postgres")+" application_name=app", nil)
	first, second := receiptsWithoutRounds(open(t, pool, postgres.Config{})), newReceipts(open(t, pool, postgres.Config{}))
	hasSession := func(condition string) bool {
		return assert.Value(local.Exec(t.Context(), "SELECT FROM pg_stat_activity WHERE application_name = 'app' AND "+condition)).RowsAffected() > 0
	}

	wantWait := func(store *receiptStore, config outbox.Config, key string) {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- assert.Err(outboxtest.Pay(ctx, store, config, key, "a")) }()

		storetest.Until(t, "a wait for the standby", func() bool { return len(done) > 0 || hasSession("wait_event = 'SyncRep'") })
		cancel()
		assert.ErrorIs(t, <-done, context.Canceled)
		storetest.Until(t, "the end of its transaction", func() bool { return !hasSession("backend_xid IS NOT NULL") })
	}
	windowed := outbox.Config{Window: 1}
	wantWait(first, windowed, "k")
	wantWait(first, windowed, "k")
	wantWait(second, outbox.Config{}, "k")

	// A duplicate of two steps waits too.
	wrapped := struct{ receiptTable }{newReceipts(open(t, local, postgres.Config{}))}
	assert.Value(outboxtest.Pay(t.Context(), wrapped, outbox.Config{}, "two steps", "a"))
	wantWait(second, outbox.Config{}, "two steps")
}
