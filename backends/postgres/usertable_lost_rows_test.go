package postgres_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

// triggerOf returns the SQL of a trigger with this definition, whose function has body.
func triggerOf(definition, body string) string {
	return `CREATE FUNCTION SCHEMA.react() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ` + body + `; RETURN NEW; END $$;
		CREATE ` + definition + ` EXECUTE FUNCTION SCHEMA.react();`
}

const (
	beforeSecret  = "TRIGGER react BEFORE INSERT ON SCHEMA.movement FOR EACH ROW WHEN (NEW.note = 'SECRET')"
	deleteSecrets = "DELETE FROM SCHEMA.movement WHERE note = 'SECRET'"
)

var skippingSecrets = triggerOf(beforeSecret, "RETURN NULL")

// wantLostRow checks that a secret movement of key fails, and leaves its state alone.
func (s stockTable) wantLostRow(key string) {
	s.t.Helper()
	before := assert.Value(s.engine.Read(s.t.Context(), key)).Fence

	_, err := s.submit(key, secretMovement("lost"))
	assert.Contains(s.t, fmt.Sprint(err), "a trigger has skipped")
	assert.Equal(s.t, failure.IsBadInput(err), true)
	assert.Equal(s.t, assert.Value(s.engine.Read(s.t.Context(), key)).Fence, before)
}

func TestATableJudgesItsRows_ARowThatATriggerTakesRefusesTheInput(t *testing.T) {
	t.Parallel()
	triggers := map[string]string{
		"skips":           skippingSecrets,
		"changes the key": triggerOf(beforeSecret, "NEW.sku = NEW.sku || '!'"),
		"changes the ID":  triggerOf(beforeSecret, "NEW.id = 'other'"),
		"after the row":   onSecretNotes("UPDATE SCHEMA.movement SET id = 'other' WHERE note = 'SECRET'"),
		"per statement":   triggerOf("TRIGGER react AFTER INSERT ON SCHEMA.movement", deleteSecrets),
		"deferred":        triggerOf("CONSTRAINT TRIGGER react AFTER INSERT ON SCHEMA.movement INITIALLY DEFERRED FOR EACH ROW", deleteSecrets),
	}

	for name, ddl := range triggers {
		t.Run(name, func(t *testing.T) {
			s := newStockTable(t, plainMovements+ddl, nil)
			for key, path := range commitPaths {
				s.on(path).wantLostRow(fmt.Sprint(key))
				s.on(path).book(fmt.Sprint(key), "b")
			}
			assert.Equal(t, s.rows(), "b:1 b:1 b:1")
		})
	}
}

func TestALostRowFailsAloneInEveryQueryMode(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements+skippingSecrets, nil)

	for _, mode := range queryModes {
		process := s.anotherProcess(inMode(mode))
		for n, path := range commitPaths {
			batch := []movement{movementOf(fmt.Sprint("k", int(mode), n)), secretMovement("k lost")}
			_, errs := process.on(path).lanesByID().SubmitAll(t.Context(), batch)
			assert.NoError(t, errs[0])
			assert.Equal(t, failure.IsBadInput(errs[1]), true)
		}
	}
}

func TestTableNoticesItsFirstTrigger(t *testing.T) {
	t.Parallel()
	const onPartition = "TRIGGER react BEFORE INSERT ON SCHEMA.late FOR EACH ROW"
	tests := map[string]struct{ table, change string }{
		"plain":     {plainMovements, skippingSecrets},
		"enabled":   {plainMovements + skippingSecrets + "ALTER TABLE SCHEMA.movement DISABLE TRIGGER react", "ALTER TABLE SCHEMA.movement ENABLE TRIGGER react"},
		"partition": {movementsByTime, triggerOf(onPartition, "RETURN NULL")},
		"replaced":  {plainMovements, createPosting + "DROP TABLE SCHEMA.movement; ALTER TABLE SCHEMA.posting RENAME TO movement;" + skippingSecrets},
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			s := newStockTable(t, test.table, nil)
			inRounds := s.anotherProcess(nil)
			s.on(withoutRound).book("k", "a")

			s.run(test.change)
			s.on(withoutRound).wantLostRow("k")
			inRounds.wantLostRow("k")
		})
	}
}

func TestTableNoticesATriggerThatItsInsertHasWaitedFor(t *testing.T) {
	t.Parallel()
	for table, ddl := range map[string]string{"movement": plainMovements, "late": movementsByTime} {
		s := newStockTable(t, ddl, nil)
		s.config.LockTimeout = time.Minute
		s = s.anotherProcess(nil)
		s.on(withoutRound).book("k", "a")
		s.on(withoutRound).book("k", "b")

		migration := s.hold(triggerOf("TRIGGER react BEFORE INSERT ON SCHEMA."+table+" FOR EACH ROW", "RETURN NULL"))
		var call sync.WaitGroup
		call.Go(func() { s.on(withoutRound).wantLostRow("k") })

		awaitWaiter(t, s.db.In("SCHEMA."+table))
		assert.Must(t, migration.Commit(t.Context()))
		call.Wait()
	}
}

func TestAWaitingRowThatATriggerTakesKeepsWaiting(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements+skippingSecrets, nil)

	assert.Value(s.on(inTwoWrites).submit("k", secretMovement("a")))
	assert.Equal(t, assert.Value(s.submit("k", secretMovement("a"))).Result.Duplicate, true)

	row := durable.StoredRow{ID: "a", Body: []byte(`{"Warehouse":1,"Note":"SECRET"}`)}
	assert.Contains(t, fmt.Sprint(s.engine.Put(t.Context(), "k", []durable.StoredRow{row})), "a trigger has skipped")

	fence := assert.Value(s.engine.Read(t.Context(), "k")).Fence
	assert.Contains(t, fmt.Sprint(s.engine.Settle(t.Context(), "k", fence, nil, []durable.StoredRow{row})), "a trigger has skipped")
}

// After a refusal, pgx forgets the statements in its cache. Preparing one again would wait for the table without a limit.
func TestTheCheckForLostRowsGivesUpOnALockedTable(t *testing.T) {
	t.Parallel()
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeCacheDescribe} {
		s := newStockTable(t, plainMovements+skippingSecrets, nil)
		s.config.LockTimeout = 20 * time.Millisecond
		s = s.anotherProcess(func(c *pgxpool.Config) { c.MaxConns, c.ConnConfig.DefaultQueryExecMode = 1, mode })

		put := func(id, note string) error {
			return s.engine.Put(t.Context(), "k", []durable.StoredRow{{ID: id, Body: []byte(`{"Warehouse":1,"Note":"` + note + `"}`)}})
		}
		assert.Must(t, put("a", ""))
		assert.Equal(t, failure.IsBadInput(put("b", "SECRET")), true)

		s.hold("LOCK SCHEMA.movement")
		assert.Contains(t, fmt.Sprint(put("c", "")), "55P03")
	}
}

func TestAConflictIsNoLostRow(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements+skippingSecrets, nil)
	s.book("k", "a")

	fence := assert.Value(s.engine.Read(t.Context(), "k")).Fence
	err := s.engine.Settle(t.Context(), "k", fence+1, nil, []durable.StoredRow{{ID: "b", Body: []byte(`{"Warehouse":1}`)}})
	assert.Equal(t, failure.IsConflict(err), true)
}
