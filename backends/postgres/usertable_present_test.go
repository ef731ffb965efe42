package postgres_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

const movementsByID = movementColumns + `PRIMARY KEY (id));`

// tablesWithUniqueIDs must all give the same answers.
var tablesWithUniqueIDs = map[string]string{
	"ID alone":     movementsByID,
	"both indexes": movementsByID + "CREATE UNIQUE INDEX ON SCHEMA.movement (sku, id)",
	"partitions": movementColumns + `PRIMARY KEY (id)) PARTITION BY HASH (id);
		CREATE TABLE SCHEMA.even PARTITION OF SCHEMA.movement FOR VALUES WITH (MODULUS 2, REMAINDER 0);
		CREATE TABLE SCHEMA.odd PARTITION OF SCHEMA.movement FOR VALUES WITH (MODULUS 2, REMAINDER 1);`,
}

func forTablesWithUniqueIDs(t *testing.T, test func(*testing.T, stockTable)) {
	for name, ddl := range tablesWithUniqueIDs {
		t.Run(name, func(t *testing.T) { test(t, newStockTable(t, ddl, nil)) })
	}
}

func (s stockTable) deleteKey(key string) {
	s.t.Helper()
	record := assert.Value(s.engine.Read(s.t.Context(), key))
	assert.Must(s.t, s.engine.Delete(s.t.Context(), key, record.Fence))
}

func TestATableJudgesItsRows_TheIDOfAnotherKeyIsABadInput(t *testing.T) {
	t.Parallel()
	forTablesWithUniqueIDs(t, func(t *testing.T, s stockTable) {
		for _, path := range judgingPaths {
			s.on(path).book("first", "a")
			assert.Equal(t, failure.IsBadInput(assert.Err(s.on(path).submit("second", movementOf("a")))), true)

			s.on(path).book("second", "b") // The next batch can start from the cache.
			assert.Equal(t, failure.IsBadInput(assert.Err(s.on(path).submit("second", movementOf("a")))), true)
			assert.Equal(t, s.on(path).book("first", "a").Duplicate, true)

			s.deleteKey("first")
			s.on(path).book("second", "a")
			assert.Equal(t, s.rows(), "b:1 a:2")
			s.deleteKey("second")
		}
	})
}

// The keys share statements and rounds, in two processes.
func TestTableGivesAnIDToOneOfManyKeys(t *testing.T) {
	t.Parallel()
	const keys, ids = 8, 4
	s := newStockTable(t, movementsByID, nil)
	processes := []stockTable{s, s.anotherProcess(nil)}

	for name, path := range judgingPaths {
		for n := range ids {
			id := fmt.Sprint(name, n)
			errs := make([]error, keys)
			var callers sync.WaitGroup
			for key := range keys {
				callers.Go(func() { _, errs[key] = processes[key%2].on(path).submit(fmt.Sprint(key), movementOf(id)) })
			}
			callers.Wait()

			owner := s.value("SELECT sku FROM SCHEMA.movement WHERE id = '" + id + "'")
			for key, err := range errs {
				if fmt.Sprint(key) == owner {
					assert.NoError(t, err)
				} else if !failure.IsBadInput(err) {
					t.Errorf("%s on the key %d: got %v, want a bad input", id, key, err)
				}
			}
		}
	}
	s.wantNumbered(ids * len(judgingPaths))
}

func TestTableKeepsARowWaitingWhileAnotherKeyHasItsID(t *testing.T) {
	t.Parallel()
	forTablesWithUniqueIDs(t, func(t *testing.T, s stockTable) {
		s.book("first", "a")
		outcome := assert.Value(s.on(inTwoWrites).submit("second", movementOf("a")))
		assert.Equal(t, outcome.Status, projected.Committed)
		assert.Equal(t, outcome.Result.Duplicate, false)

		s.run("UPDATE SCHEMA.movement SET id = 'renamed'")
		s.book("second", "b")
		assert.Equal(t, s.rows(), "renamed:1 a:1 b:2")
	})
}

// The other writer commits when the statement has already taken its snapshot.
func TestTableSkipsARowThatIsInsertedConcurrently(t *testing.T) {
	t.Parallel()
	forTablesWithUniqueIDs(t, func(t *testing.T, s stockTable) {
		s.run(`CREATE FUNCTION SCHEMA.pause() RETURNS trigger LANGUAGE plpgsql SET lock_timeout = 0
				AS 'BEGIN LOCK SCHEMA.gate; RETURN NEW; END';
			CREATE TABLE SCHEMA.gate ();
			CREATE TRIGGER pause BEFORE INSERT ON SCHEMA.movement EXECUTE FUNCTION SCHEMA.pause()`)

		body := []byte(`{"Number":2,"Warehouse":1}`)
		rows := []durable.StoredRow{{ID: "a", Body: body}, {ID: "b", Body: body}, {ID: "b", Body: body}}
		writes := []func(){func() { assert.NoError(t, s.engine.Put(t.Context(), "k", rows)) }}
		for _, path := range valuePaths {
			writes = append(writes, func() {
				outcomes, err := s.on(path).withoutRetries().call(t.Context(), "k", []movement{movementOf("a"), movementOf("b")})
				assert.NoError(t, err)
				for _, outcome := range outcomes {
					assert.NoError(t, outcome.Err)
				}
			})
		}

		for _, write := range writes {
			other := s.hold("INSERT INTO SCHEMA.movement VALUES ('k', 'a', 1, now(), 1)")
			var writer sync.WaitGroup
			writer.Go(write)

			const waiting = "SELECT count(*) FROM pg_locks WHERE relation = 'SCHEMA.gate'::regclass AND NOT granted"
			storetest.Until(t, "the write waits", func() bool { return s.value(waiting) != "0" })
			assert.NoError(t, other.Commit(t.Context()))
			writer.Wait()

			assert.Equal(t, s.rows(), "a:1 b:2")
			s.run("DELETE FROM SCHEMA.movement; DELETE FROM SCHEMA.record WHERE kind = 'stock'")
		}
	})
}

func TestTableNoticesThatItsIndexOnTheIDIsGone(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, movementsByID, nil)
	s.book("k", "a")

	s.run("ALTER TABLE SCHEMA.movement DROP CONSTRAINT movement_pkey, ADD CONSTRAINT rebuilt UNIQUE (id)")
	s.on(withoutRound).withoutRetries().book("k", "b")

	s.run("ALTER TABLE SCHEMA.movement DROP CONSTRAINT rebuilt")
	_, err := s.on(withoutRound).withoutRetries().submit("k", movementOf("c"))
	assert.ErrorContains(t, err, "needs a valid unique index")
	assert.Equal(t, failure.IsBadInput(err), false)

	s.run("ALTER TABLE SCHEMA.movement ADD UNIQUE (sku, id)")
	s.book("other", "a")
	assert.Equal(t, s.rows(), "a:1 b:2 a:1")
}

func TestTableMoveLosesNoRowToAnIndexOnTheID(t *testing.T) {
	t.Parallel()
	s := newMoveScene(t)
	run(t, s.pool, "ALTER TABLE movement DROP CONSTRAINT movement_pkey, ADD PRIMARY KEY (id)")
	s.add(s.old, "first", "a")
	s.add(s.old, "second", "a")

	before := s.contents()
	assert.ErrorContains(t, s.move(), "movement_pkey")
	assert.Equal(t, s.contents(), before)

	run(t, s.pool, "UPDATE goferry.view_row SET id = 'b' WHERE key = 'second'")
	assert.Must(t, s.move())
	s.wantDuplicates(s.openTable(), "second", "b")
}
