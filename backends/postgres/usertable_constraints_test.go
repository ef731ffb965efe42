package postgres_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

const movementGuards = `
	CREATE TABLE SCHEMA.open_warehouse (id int PRIMARY KEY);
	INSERT INTO SCHEMA.open_warehouse VALUES (1), (9);
	CREATE DOMAIN SCHEMA.remark AS varchar(10) CHECK (VALUE <> 'SECRET d');
	ALTER TABLE SCHEMA.movement ALTER note TYPE SCHEMA.remark;
	ALTER TABLE SCHEMA.movement ADD CHECK (note <> 'SECRET c'),
		ADD FOREIGN KEY (warehouse) REFERENCES SCHEMA.open_warehouse DEFERRABLE INITIALLY DEFERRED,
		ADD shouted text GENERATED ALWAYS AS (upper(note)) STORED CHECK (shouted <> 'SECRET G');

	CREATE UNIQUE INDEX ON SCHEMA.late (lower(note)) WHERE note <> '';

	CREATE FUNCTION SCHEMA.guard() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'no %', NEW.note; END $$;
	CREATE TRIGGER guard AFTER INSERT ON SCHEMA.movement FOR EACH ROW WHEN (NEW.note = 'SECRET t') EXECUTE FUNCTION SCHEMA.guard();`

// newGuardedTable returns a table with movementGuards, and with a row for its unique index to find.
func newGuardedTable(t *testing.T) stockTable {
	t.Helper()
	s := newStockTable(t, movementsByTime+movementGuards, nil)
	s.run("INSERT INTO SCHEMA.movement VALUES ('~', 'other', 0, now(), 1, 'secret u')")
	return s
}

// badMovements returns a movement for each way in which a table with movementGuards rejects a row.
func badMovements() []movement {
	var bad []movement
	add := func(id string, warehouse int64, note string) {
		m := movementOf(id)
		m.Warehouse = warehouse
		m.Note = note
		bad = append(bad, m)
	}

	add("foreign key", 9, "SECRET")
	add("deferred key", 2, "SECRET")
	add("overflow", 1<<40, "SECRET")
	add("check", 1, "SECRET c")
	add("domain", 1, "SECRET d")
	add("generated", 1, "SECRET g")
	add("unique", 1, "SECRET u")
	add("trigger", 1, "SECRET t")
	add("long", 1, "SECRET SECRET")
	add("NUL", 1, "SECRET\x00")
	return bad
}

func withoutRetries(config outbox.Config) outbox.Config {
	config.Retry = schedule.Recurs(0)
	return config
}

func (s stockTable) pendingKeys() int64 { return assert.Value(s.engine.Lag(s.t.Context())).Pending }

func keyOfMovement(m movement) string { return m.ID[:1] }

// lanesByID returns a ferry in which the first byte of an ID is its key.
func (s stockTable) lanesByID() *ferry.Ferry[string, movement, outbox.Outcome[movement]] {
	lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, keyOfMovement, s.call)
	s.t.Cleanup(func() { assert.NoError(s.t, lanes.Close(context.Background())) })
	return lanes
}

// wantNumbered checks that the rows of each key are numbered from 1, without a gap or a repetition.
func (s stockTable) wantNumbered(rows int) {
	s.t.Helper()
	assert.Equal(s.t, s.value(`SELECT count(*) || ' ' || count(*) FILTER (WHERE number <> n)
		FROM (SELECT number, row_number() OVER (PARTITION BY sku ORDER BY number) AS n FROM SCHEMA.movement WHERE number > 0) AS m`), fmt.Sprint(rows, " 0"))
}

func TestATableJudgesItsRows_AConstraintRefusesTheInput(t *testing.T) {
	t.Parallel()
	s := newGuardedTable(t)

	for key, path := range judgingPaths {
		for i, bad := range badMovements() {
			_, err := s.on(path).submit(key, bad)
			if !failure.IsBadInput(err) || strings.Contains(strings.ToUpper(err.Error()), "SECRET") {
				t.Fatalf("%s, %s: got %v, want a bad input that is not quoted", key, bad.ID, err)
			}
			assert.Equal(t, s.pendingKeys(), 0)

			corrected := s.on(path).book(key, bad.ID)
			assert.Equal(t, corrected.Duplicate, false)
			assert.Equal(t, corrected.Row.Number, i+1)

			// A duplicate is not judged again.
			assert.Equal(t, assert.Value(s.on(path).submit(key, bad)).Result.Duplicate, true)
		}
	}
}

// The bad inputs share their batches and statements with good ones.
func TestATableJudgesItsRows_ABadInputFailsAlone(t *testing.T) {
	t.Parallel()
	for name, path := range judgingPaths {
		t.Run(name, func(t *testing.T) {
			s := newGuardedTable(t)
			s.wantBadInputsToFailAlone(s.on(path).lanesByID())
		})
	}

	t.Run("outbox.Open", func(t *testing.T) {
		s := newGuardedTable(t)
		s.wantBadInputsToFailAlone(openOutbox(t, movementsWith(outbox.Config{}), s.store, keyOfMovement))
	})
}

func (s stockTable) wantBadInputsToFailAlone(lanes submitter[movement, movement]) {
	const keys = 4
	t := s.t

	var callers sync.WaitGroup
	for key := range keys {
		for _, bad := range badMovements() {
			bad.ID = fmt.Sprint(key, bad.ID)
			callers.Go(func() {
				if _, err := lanes.Submit(t.Context(), bad); !failure.IsBadInput(err) {
					t.Errorf("%s: got %v, want a bad input", bad.ID, err)
				}
			})
			callers.Go(func() { assert.NoError(t, assert.Err(lanes.Submit(t.Context(), movementOf(bad.ID+", good")))) })
		}
	}
	callers.Wait()

	s.wantNumbered(keys * len(badMovements()))
}

// An earlier program has left a row waiting.
func TestATableJudgesItsRows_NoRowJoinsThoseThatWait(t *testing.T) {
	t.Parallel()
	for name, path := range judgingPaths {
		t.Run(name, func(t *testing.T) {
			s := newStockTable(t, plainMovements, nil)
			bad := movementOf("waits")
			bad.Warehouse = 9
			assert.Equal(t, assert.Value(s.on(inTwoWrites).submit("k", bad)).Status, projected.Committed)

			s.on(path).book("k", "a")
			bad.ID = "refused"
			assert.Equal(t, failure.IsBadInput(assert.Err(s.on(path).submit("k", bad))), true)
			assert.Equal(t, assert.Value(s.on(path).submit("k", movementOf("waits"))).Result.Duplicate, true)
			assert.Equal(t, s.pendingKeys(), 1)

			s.run("INSERT INTO SCHEMA.warehouse VALUES (9)")
			s.on(path).book("k", "b")
			assert.Equal(t, s.rows(), "waits:1 a:2 b:3")
			assert.Equal(t, s.pendingKeys(), 0)
		})
	}
}

func TestATableJudgesItsRows_AFaultOfTheTableBlamesNoInput(t *testing.T) {
	t.Parallel()
	const alter = "ALTER TABLE SCHEMA.movement "
	faults := []struct{ cause, remedy, says string }{
		{alter + "DETACH PARTITION SCHEMA.late", alter + "ATTACH PARTITION SCHEMA.late DEFAULT", "no partition"},
		{alter + "ADD lot int NOT NULL DEFAULT 0;" + alter + "ALTER lot DROP DEFAULT", alter + "ALTER lot DROP NOT NULL", `"lot"`},
		{alter + "ADD CONSTRAINT has_lot CHECK (lot IS NOT NULL) NOT VALID", alter + "DROP lot", "has_lot"},
		{alter + "ADD lot int DEFAULT 0; ALTER TABLE SCHEMA.late ALTER lot SET NOT NULL;" + alter + "ALTER lot DROP DEFAULT", alter + "DROP lot", `"lot"`},
		{alter + "ADD seq serial; CREATE UNIQUE INDEX ON SCHEMA.late (seq);" + alter + "ALTER seq SET DEFAULT 1", alter + "DROP seq", "late_seq_idx"},
		{alter + "RENAME note TO remark", alter + "RENAME remark TO note", "Note"},
		{alter + "RENAME TO moved", "ALTER TABLE SCHEMA.moved RENAME TO movement", "does not exist"},
		{"REVOKE INSERT ON SCHEMA.movement FROM SCHEMA", "GRANT INSERT ON SCHEMA.movement TO SCHEMA", "GRANT"},
		{
			"CREATE POLICY blind ON SCHEMA.movement USING (false) WITH CHECK (true);" + alter + "ENABLE ROW LEVEL SECURITY",
			alter + "DISABLE ROW LEVEL SECURITY", "row security",
		},
		{
			`CREATE FUNCTION SCHEMA.down() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE SQLSTATE '55000'; END $$;
			CREATE TRIGGER down AFTER INSERT ON SCHEMA.movement FOR EACH ROW EXECUTE FUNCTION SCHEMA.down()`,
			"DROP FUNCTION SCHEMA.down CASCADE", "55000",
		},
	}

	// The role has the name of the schema.
	s := newStockTable(t, movementsByTime+`CREATE ROLE SCHEMA LOGIN; GRANT USAGE ON schema SCHEMA TO SCHEMA;
		GRANT SELECT, INSERT, UPDATE ON ALL TABLES IN schema SCHEMA TO SCHEMA; GRANT USAGE ON SEQUENCE SCHEMA.fence TO SCHEMA`, nil)
	s = s.anotherProcess(func(c *pgxpool.Config) { c.ConnConfig.User = s.config.Schema })

	for i, fault := range faults {
		id := fmt.Sprint(i)
		s.run(fault.cause)
		for key, path := range judgingPaths {
			_, err := s.on(path).withoutRetries().submit(key, movementOf(id))
			assert.ErrorContains(t, err, fault.says)
			if failure.IsPermanent(err) || !failure.IsNotWritten(err) {
				t.Errorf("%s: got %v, want a transient refusal", fault.cause, err)
			}
		}

		s.run(fault.remedy)
		for key, path := range judgingPaths {
			assert.Equal(t, s.on(path).book(key, id).Row.Number, i+1)
		}
	}
}

type (
	opaqueEngine     struct{ durable.Engine }
	unwrappingEngine struct{ durable.Engine }
)

func (e unwrappingEngine) Unwrap() any { return e.Engine }

func TestTableLetsAnOperatorEndTheWaitOfARow(t *testing.T) {
	t.Parallel()
	s := newGuardedTable(t)
	earlier := movementsWith(withoutRetries(outbox.Config{})).Provide(s.on(inTwoWrites).store)

	// A wrapper takes no new input, but can still insert the rows that wait.
	forms := map[string]outbox.Table[movement]{
		"defaults":          s.store,
		"wrapped store":     struct{ outbox.Table[movement] }{s.store},
		"opaque engine":     outbox.OnEngine[movement](opaqueEngine{s.engine}),
		"unwrapping engine": outbox.OnEngine[movement](unwrappingEngine{s.engine}),
	}

	for key, table := range forms {
		write := movementsWith(withoutRetries(outbox.Config{})).Provide(table)

		for i, bad := range badMovements() {
			outcomes := assert.Value(earlier.Call(t.Context(), key, []movement{bad, movementOf(bad.ID + ", good")}))
			assert.Equal(t, outcomes[0].Status, projected.Committed)
			assert.ErrorIs(t, outcomes[0].Err, backends.ErrInvalid)
			assert.NotContains(t, fmt.Sprint(outcomes[0].Err), "SECRET")
			assert.Equal(t, outcomes[1].Status, projected.Projected)

			// This row is in another partition.
			s.run(fmt.Sprintf("INSERT INTO SCHEMA.movement VALUES ('%s', '%s', %d, '2001-01-01', 1, 'by hand')", key, bad.ID, 2*i+1))
			assert.Value(write.Resume(t.Context(), key))
			assert.Equal(t, s.pendingKeys(), 0)
			assert.Equal(t, assert.Value(write.Call(t.Context(), key, []movement{bad}))[0].Result.Row.Note, "by hand")
		}
	}
	s.wantNumbered(2 * len(forms) * len(badMovements()))
}

// The cached commit has no ON CONFLICT, and cannot see the row until the other transaction has committed.
func TestTableBlamesNoInputForARowThatArrivesDuringItsCommit(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements, nil).on(fromCache)
	s.book("k", "a")

	insert := s.hold("INSERT INTO SCHEMA.movement VALUES ('k', 'b', 7, now(), 1)")
	var caller sync.WaitGroup
	caller.Go(func() { assert.NoError(t, assert.Err(s.submit("k", movementOf("b")))) })

	waiting := fmt.Sprintf("SELECT count(*) FROM pg_stat_activity WHERE %d = ANY (pg_blocking_pids(pid))", insert.Conn().PgConn().PID())
	storetest.Until(t, "the write waits", func() bool { return s.value(waiting) != "0" })
	assert.Must(t, insert.Commit(t.Context()))
	caller.Wait()

	assert.Equal(t, s.rows(), "a:1 b:7")
}

func TestTableFailsOnlyTheInputsThatHaveNoPartition(t *testing.T) {
	t.Parallel()
	for name, path := range judgingPaths {
		t.Run(name, func(t *testing.T) {
			s := newStockTable(t, movementsByTime+"ALTER TABLE SCHEMA.movement DETACH PARTITION SCHEMA.early", nil)
			s.on(path).book("k", "first")
			old := movementOf("k old")
			old.At = old.At.AddDate(-10, 0, 0)
			batch := []movement{movementOf("k1"), old, movementOf("k2"), movementOf("k3")}

			// Retries would hold up the key.
			_, err := s.on(path).call(t.Context(), "k", batch)
			assert.ErrorContains(t, err, "attempts: 1)")
			_, divisible := failure.Divide(err)
			assert.Equal(t, divisible, true)

			lanes := s.on(path).lanesByID()
			var callers sync.WaitGroup
			for _, m := range batch {
				callers.Go(func() {
					_, err := lanes.Submit(t.Context(), m)
					assert.Equal(t, err != nil, m == old)
					assert.Equal(t, failure.IsPermanent(err), false)
				})
			}
			callers.Wait()

			s.run("ALTER TABLE SCHEMA.movement ATTACH PARTITION SCHEMA.early DEFAULT")
			assert.Value(lanes.Submit(t.Context(), old))
			s.wantNumbered(1 + len(batch))
		})
	}
}

// Parsing and planning the write again would cost the server more than the refused write itself.
func TestTableKeepsItsStatementsAfterABadInput(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements, nil)
	s.config.MaxViewConns = 2 // This allows rounds on one connection.
	s = s.anotherProcess(func(c *pgxpool.Config) { c.MaxConns = 1 })

	prepared := func() (times string) {
		const sql = `SELECT string_agg(prepare_time::text, ' ' ORDER BY prepare_time) FROM pg_prepared_statements WHERE statement ~ 'AS\sparsed'`
		assert.Must(t, s.db.Pool().QueryRow(t.Context(), sql).Scan(&times))
		return times
	}
	bad := movementOf("bad")
	bad.Warehouse = 9

	for key, path := range map[string]commitPath{"rounds": inRound, "groups": withoutRound} {
		assert.Equal(t, failure.IsBadInput(assert.Err(s.on(path).submit(key, bad))), true)
		before := prepared()
		assert.Equal(t, failure.IsBadInput(assert.Err(s.on(path).submit(key, bad))), true)
		assert.Equal(t, prepared(), before)
	}
}
