package postgres_test

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/pgserver"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

const (
	// shortLockTimeout is the LockTimeout of a lockedStock. The server shows it as "60ms".
	shortLockTimeout = 60 * time.Millisecond

	invoices = `CREATE TABLE SCHEMA.invoice (id int PRIMARY KEY, paid int); INSERT INTO SCHEMA.invoice VALUES (1, 0), (2, 0);`

	// payInvoice has something that looks like a tuple's ID, which an error's context quotes.
	payInvoice  = `UPDATE SCHEMA.invoice SET paid = paid + 1 WHERE id IN (1,3)`
	lockInvoice = `UPDATE SCHEMA.invoice SET paid = 0 WHERE id = 1`

	// countingWaits counts the inserts that may wait for all of LockTimeout.
	countingWaits = `CREATE SEQUENCE SCHEMA.waits MINVALUE 0; SELECT nextval('SCHEMA.waits');
		CREATE FUNCTION SCHEMA.count_wait() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF current_setting('lock_timeout') = '60ms' THEN PERFORM nextval('SCHEMA.waits'); END IF; RETURN NULL;
		END $$;
		CREATE TRIGGER count_wait BEFORE INSERT ON SCHEMA.movement EXECUTE FUNCTION SCHEMA.count_wait();`
)

// lockScene is a table in which only a blockedMovement needs the row that the statement lock locks.
type lockScene struct{ ddl, lock string }

var lockedInvoice = lockScene{onSecretNotes(payInvoice), lockInvoice}

var rowLockScenes = map[string]lockScene{
	"trigger":     lockedInvoice,
	"NOWAIT":      {onSecretNotes("PERFORM FROM SCHEMA.invoice WHERE id = 1 FOR UPDATE NOWAIT"), lockInvoice},
	"foreign key": {"", "SELECT FROM SCHEMA.warehouse WHERE id = 2 FOR UPDATE"},
	"deferred foreign key": {
		"ALTER TABLE SCHEMA.movement ALTER CONSTRAINT movement_warehouse_fkey DEFERRABLE INITIALLY DEFERRED",
		"DELETE FROM SCHEMA.warehouse WHERE id = 2",
	},
	"nested functions": {
		"CREATE FUNCTION SCHEMA.pay() RETURNS void LANGUAGE sql AS '" + payInvoice + "';" + onSecretNotes("PERFORM SCHEMA.pay()"),
		lockInvoice,
	},
	"constraint trigger": {
		onSecretNotes(payInvoice) + `DROP TRIGGER react ON SCHEMA.movement;
		CREATE CONSTRAINT TRIGGER react AFTER INSERT ON SCHEMA.movement DEFERRABLE INITIALLY DEFERRED
		FOR EACH ROW WHEN (NEW.note = 'SECRET') EXECUTE FUNCTION SCHEMA.react()`,
		lockInvoice,
	},
	"unique index": {
		"CREATE UNIQUE INDEX ON SCHEMA.movement (note) WHERE note <> ''",
		"INSERT INTO SCHEMA.movement VALUES ('other', 'x', 1, now(), 1, 'SECRET')",
	},
	"exclusion constraint": {
		"ALTER TABLE SCHEMA.movement ADD EXCLUDE (note WITH =) WHERE (note <> '')",
		"INSERT INTO SCHEMA.movement VALUES ('other', 'x', 1, now(), 1, 'SECRET')",
	},
}

func blockedMovement(id string) movement {
	m := secretMovement(id)
	m.Warehouse = 2
	return m
}

// lockedStock is a table whose key "k" has the row "first", beside a transaction that holds a lock until unlock.
type lockedStock struct {
	stockTable
	owner  *pgxpool.Pool
	unlock func()
}

func newLockedStock(t *testing.T, on *pgserver.Server, scene lockScene) lockedStock {
	t.Helper()
	config := postgres.Config{Schema: fmt.Sprintf("test %d", schemas.Add(1)), LockTimeout: shortLockTimeout}
	owner := newPool(t, on.ConnString("postgres")+" pool_max_conns=4", nil)
	assert.Must(t, postgres.Migrate(t.Context(), owner, config))

	s := stockTable{t: t, config: config, db: open(t, newPool(t, on.ConnString("postgres")+" pool_max_conns=4", nil), config)}
	run(t, owner, s.db.In(plainMovements+invoices+countingWaits+scene.ddl))
	s.engine = assert.Value(openMovements(t.Context(), s.db))
	s.store = outbox.OnEngine[movement](s.engine)
	s.book("k", "first")

	holder := assert.Value(owner.Begin(t.Context()))
	unlock := func() { _ = holder.Rollback(context.Background()) }
	t.Cleanup(unlock)
	assert.Value(holder.Exec(t.Context(), s.db.In(scene.lock)))

	return lockedStock{s, owner, unlock}
}

func (s lockedStock) openOutbox() *outbox.Outbox[int, movement, movement] {
	return openOutbox(s.t, movementsWith(outbox.Config{}), s.store, func(movement) string { return "k" })
}

// splits reports whether the refusal of a batch with a blockedMovement tells a ferry to split it.
func (s lockedStock) splits() bool {
	s.t.Helper()
	write := movementsWith(outbox.Config{Retry: schedule.Recurs(0)}).Provide(s.store)

	_, err := write.Call(s.t.Context(), "k", []movement{movementOf("a"), blockedMovement("b")})
	wantRetriable(s.t, err)

	_, divisible := failure.Divide(err)
	return divisible
}

func (s lockedStock) waits() int {
	return assert.Value(strconv.Atoi(s.value("SELECT last_value FROM SCHEMA.waits")))
}

func wantRetriable(t *testing.T, err error) {
	t.Helper()
	if err == nil || failure.IsPermanent(err) || failure.IsBadInput(err) || !failure.IsNotWritten(err) {
		t.Errorf("got %v, want a transient refusal", err)
	}
}

func TestALockedRowFailsOnlyItsInputs(t *testing.T) {
	t.Parallel()
	for name, scene := range rowLockScenes {
		t.Run(name, func(t *testing.T) {
			s := newLockedStock(t, server, scene)
			stock := s.openOutbox()

			_, errs := stock.SubmitAll(t.Context(), []movement{movementOf("a"), movementOf("b"), blockedMovement("c"), movementOf("d")})
			wantRetriable(t, errs[2])
			assert.ErrorContains(t, errs[2], "has locked a row")
			assert.NotContains(t, errs[2].Error(), "SECRET")
			assert.Equal(t, s.rows(), "first:1 a:2 b:3 d:4")

			s.unlock()
			assert.Equal(t, assert.Value(stock.Submit(t.Context(), blockedMovement("c"))).Result.Row.Number, 5)
		})
	}
}

func TestALockedRowLetsNoInputOvertakeInOrder(t *testing.T) {
	t.Parallel()
	s := newLockedStock(t, server, lockedInvoice)
	stock := s.openOutbox()
	lines := []movement{movementOf("a"), movementOf("b"), blockedMovement("c"), movementOf("d"), movementOf("e")}

	_, errs := stock.SubmitInOrder(t.Context(), lines)
	wantRetriable(t, errs[2])
	assert.ErrorIs(t, errs[3], ferry.ErrSkipped)
	assert.ErrorIs(t, errs[4], ferry.ErrSkipped)

	s.unlock()
	stock.SubmitInOrder(t.Context(), lines)
	assert.Equal(t, s.rows(), "first:1 a:2 b:3 c:4 d:5 e:6")
}

func TestInputsWaitForALockedRowOnlyOnce(t *testing.T) {
	t.Parallel()
	s := newLockedStock(t, server, lockedInvoice)
	write := movementsWith(outbox.Config{}).Provide(s.store)
	lanes := ferry.PerKey(ferry.Config{Linger: time.Hour, MaxBatch: 8, Values: ferry.NoValues}, func(movement) string { return "k" }, write.Call)
	defer lanes.Close(t.Context())

	var batch []movement
	for i := range 8 {
		batch = append(batch, blockedMovement(fmt.Sprint(i)))
	}

	for range 2 { // Inputs that are submitted again wait again.
		before := s.waits()
		_, errs := lanes.SubmitAll(t.Context(), batch)
		for _, err := range errs {
			wantRetriable(t, err)
		}
		assert.Equal(t, s.waits()-before, 1)
	}
}

// widerLocks block a batch whatever its inputs are, or may do so.
var widerLocks = map[string]lockScene{
	"the table":           {"", "LOCK SCHEMA.movement IN SHARE MODE"},
	"the trigger's table": {onSecretNotes(payInvoice), "LOCK SCHEMA.invoice IN SHARE MODE"},
	"the record":          {"", "SELECT FROM SCHEMA.record FOR UPDATE"},
	"an advisory lock":    {onSecretNotes("PERFORM pg_advisory_xact_lock(4711)"), "SELECT pg_advisory_xact_lock(4711)"},
	"a RAISE":             {onSecretNotes("RAISE 'busy (0,1)' USING ERRCODE = 'lock_not_available'"), "SELECT"},
}

func TestAWiderLockSplitsNoBatch(t *testing.T) {
	t.Parallel()
	for name, scene := range widerLocks {
		t.Run(name, func(t *testing.T) { assert.Equal(t, newLockedStock(t, server, scene).splits(), false) })
	}
}

// The server does not name the row to the second session that waits for it.
func TestALockedRowSplitsOnlyTheBatchOfItsFirstWaiter(t *testing.T) {
	t.Parallel()
	s := newLockedStock(t, server, lockedInvoice)

	earlier := assert.Value(s.owner.Acquire(t.Context()))
	defer earlier.Release()
	pid := earlier.Conn().PgConn().PID()

	var waiter sync.WaitGroup
	defer waiter.Wait()
	defer s.unlock()
	waiter.Go(func() { _, _ = earlier.Exec(t.Context(), s.db.In(lockInvoice)) })
	for s.value(fmt.Sprintf("SELECT count(*) FROM pg_locks WHERE locktype = 'tuple' AND pid = %d", pid)) == "0" {
		time.Sleep(time.Millisecond)
	}
	assert.Equal(t, s.splits(), false)

	run(t, s.owner, fmt.Sprintf("SELECT pg_cancel_backend(%d)", pid))
	waiter.Wait()
	assert.Equal(t, s.splits(), true)
}

func TestProcessesThatNeedOneLockedRowCommitTheirOtherInputs(t *testing.T) {
	t.Parallel()
	s := newLockedStock(t, server, lockedInvoice)

	var processes sync.WaitGroup
	for _, key := range []string{"x", "y", "z"} {
		db := open(t, newPool(t, server.ConnString("postgres")+" pool_max_conns=4", nil), s.config)
		store := outbox.OnEngine[movement](assert.Value(openMovements(t.Context(), db)))
		stock := openOutbox(t, movementsWith(outbox.Config{}), store, func(movement) string { return key })

		processes.Go(func() {
			_, errs := stock.SubmitAll(t.Context(), []movement{movementOf("a"), blockedMovement("b"), movementOf("c")})
			assert.NoError(t, errs[0])
			wantRetriable(t, errs[1])
			assert.NoError(t, errs[2])
		})
	}
	processes.Wait()

	assert.Equal(t, s.value("SELECT count(*) FROM SCHEMA.movement"), "7")
}

func TestALoneInputWaitsForALockedRowOnceDespiteTheCache(t *testing.T) {
	t.Parallel()
	s := newLockedStock(t, server, lockedInvoice)
	stock := s.openOutbox()
	for i := range 3 {
		assert.Value(stock.Submit(t.Context(), movementOf(fmt.Sprint(i))))
	}

	before := s.waits()
	wantRetriable(t, assert.Err(stock.Submit(t.Context(), blockedMovement("b"))))
	assert.Equal(t, s.waits()-before, 1)
}

func TestAPartWaitsInFullWhereItsBatchHasNot(t *testing.T) {
	t.Parallel()
	s := newLockedStock(t, server, lockedInvoice)
	other := newLockedStock(t, server, lockedInvoice)

	for name, next := range map[string]struct {
		stock lockedStock
		key   string
	}{"another key": {s, "l"}, "another table": {other, "k"}} {
		t.Run(name, func(t *testing.T) {
			writeBatch := movementsWith(outbox.Config{}).Provide(s.store)
			writePart := movementsWith(outbox.Config{}).Provide(next.stock.store)
			var waitsOfParts int

			call := func(ctx context.Context, key string, inputs []movement) ([]int, error) {
				if len(inputs) > 1 {
					return nil, assert.Err(writeBatch.Call(ctx, key, inputs))
				}

				before := next.stock.waits()
				_, err := writePart.Call(ctx, next.key, inputs)
				waitsOfParts += next.stock.waits() - before
				return nil, err
			}
			lanes := ferry.PerKey(ferry.Config{Linger: time.Hour, MaxBatch: 2, Values: ferry.NoValues}, func(movement) string { return "k" }, call)
			defer lanes.Close(t.Context())

			lanes.SubmitAll(t.Context(), []movement{blockedMovement("a"), blockedMovement("b")})
			assert.Equal(t, waitsOfParts, 2)
		})
	}
}

// It is not parallel, because it sets the environment for its server.
func TestLocksAreToldApartInGerman(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles a locale")
	}
	provideGermanLocale(t)

	german, err := pgserver.Start("lc_messages = 'de_DE.UTF-8'")
	assert.Must(t, err)
	t.Cleanup(func() { assert.NoError(t, german.Close()) })

	_, err = newPool(t, german.ConnString("postgres"), nil).Exec(t.Context(), "SELECT 1/0")
	if !strings.Contains(err.Error(), "Division durch Null") {
		t.Skip("the server has no German messages")
	}

	for _, name := range []string{"trigger", "foreign key", "unique index"} {
		t.Run(name, func(t *testing.T) { assert.Equal(t, newLockedStock(t, german, rowLockScenes[name]).splits(), true) })
	}
	for _, name := range []string{"the trigger's table", "the record"} {
		t.Run(name, func(t *testing.T) { assert.Equal(t, newLockedStock(t, german, widerLocks[name]).splits(), false) })
	}
}
