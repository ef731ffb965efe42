package postgres_test

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// refusalWarnings collects the warnings about refusals.
type refusalWarnings struct {
	mu    sync.Mutex
	lines []string
}

// withRefusalWarnings replaces the default logger, so t must not be parallel.
func withRefusalWarnings(t *testing.T) *refusalWarnings {
	before := slog.Default()
	t.Cleanup(func() { slog.SetDefault(before) })

	warnings := &refusalWarnings{}
	slog.SetDefault(slog.New(slog.NewTextHandler(warnings, nil)))
	return warnings
}

func (w *refusalWarnings) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if strings.Contains(string(line), "postgres: a table refuses inputs") {
		w.lines = append(w.lines, string(line))
	}
	return len(line), nil
}

// want checks that there are so many new warnings, each with all of parts and without a value.
func (w *refusalWarnings) want(t *testing.T, count int, parts ...string) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()

	assert.Equal(t, len(w.lines), count)
	for _, line := range w.lines {
		assert.Contains(t, line, parts...)
		assert.NotContains(t, strings.ToUpper(line), "SECRET")
	}
	w.lines = nil
}

func TestTableWarnsOfARefusalWithoutItsValues(t *testing.T) {
	warnings := withRefusalWarnings(t)
	const alter = "ALTER TABLE SCHEMA.movement "
	tests := []struct{ name, ddl, says string }{
		{"enum", "CREATE TYPE SCHEMA.reason AS ENUM ('sale');" + alter + "ALTER note TYPE SCHEMA.reason USING NULL", "bad_input=true sqlstate=22P02"},
		{"check", alter + "ADD CONSTRAINT no_note CHECK (note = '')", "constraint=no_note"},
		{"ID", alter + "ALTER id TYPE uuid USING NULL", `the column \"id\"`},
		{"raise", onSecretNotes("RAISE 'no %', NEW.note USING COLUMN = NEW.note, CONSTRAINT = NEW.note, TABLE = NEW.note"), "sqlstate=P0001"},
		{"cast", onSecretNotes("PERFORM NEW.note::int"), "bad_input=false sqlstate=22P02"},
		{"cast to a name", onSecretNotes("PERFORM NEW.note::regclass"), "sqlstate=42P01"},
		{"audit", audited("(actor int NOT NULL)"), "in_trigger=true relation=audit column=actor"},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := newStockTable(t, plainMovements+test.ddl, nil)
			_, err := s.withoutRetries().submit("SECRET key", secretMovement("SECRET ID"))
			assert.Equal(t, failure.IsNotWritten(err), true)
			warnings.want(t, 1, "level=WARN", ".movement", test.says)
		})
	}
}

func TestTableWarnsOfRefusalsOnceAMinute(t *testing.T) {
	warnings := withRefusalWarnings(t)
	ddl := plainMovements + onSecretNotes("RAISE 'no'")
	tables := []stockTable{newStockTable(t, ddl, nil), newStockTable(t, ddl, nil)}

	for key, path := range judgingPaths {
		tables[0].on(path).book(key, "a")
		assert.Equal(t, tables[0].on(path).book(key, "a").Duplicate, true)
	}
	warnings.want(t, 0)

	synctest.Test(t, func(t *testing.T) {
		for i, s := range tables {
			s.t = t
			tables[i] = s.anotherProcess(nil)
		}
		refuseAfter := func(wait time.Duration) {
			time.Sleep(wait)
			for _, s := range tables {
				for key, path := range judgingPaths {
					assert.Equal(t, failure.IsBadInput(assert.Err(s.on(path).submit(key, secretMovement("b")))), true)
				}
			}
		}

		refuseAfter(0)
		warnings.want(t, len(tables))
		refuseAfter(50 * time.Second)
		warnings.want(t, 0)
		refuseAfter(10 * time.Second)
		warnings.want(t, len(tables))
	})
}

func TestTableDoesNotWarnOfARefusedDeletion(t *testing.T) {
	warnings := withRefusalWarnings(t)
	const refunds = "CREATE TABLE SCHEMA.refund (sku text, id text, FOREIGN KEY (sku, id) REFERENCES SCHEMA.movement);"
	tests := []struct{ name, ddl, key string }{
		{"foreign key", refunds + "INSERT INTO SCHEMA.refund VALUES ('k', 'a')", "k"},
		{"trigger", onSecretNotes("RAISE 'no'") + "CREATE TRIGGER keep BEFORE DELETE ON SCHEMA.movement EXECUTE FUNCTION SCHEMA.react()", "k"},
		{"long key", "", "too long"},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := newStockTable(t, plainMovements+"ALTER TABLE SCHEMA.movement ALTER sku TYPE varchar(3)", nil)
			s.book("k", "a")
			s.run(test.ddl)

			fence := assert.Value(s.engine.Read(t.Context(), "k")).Fence
			assert.Equal(t, failure.IsNotWritten(s.engine.Delete(t.Context(), test.key, fence)), true)
			warnings.want(t, 0)

			// The deletion has not used up the minute's warning.
			bad := movementOf("b")
			bad.Warehouse = 9
			assert.Equal(t, failure.IsBadInput(assert.Err(s.submit("k", bad))), true)
			warnings.want(t, 1, "sqlstate=23503")
		})
	}
}

// A refused round takes a read, a write and a rollback, and the constraint is then looked up. The count omits the
// two round trips in which pgx then replaces its cached statements.
func TestTableIsSentARoundsOnlyWriteOnce(t *testing.T) {
	t.Parallel()
	s := newStockTable(t, plainMovements, nil)
	bad := movementOf("bad")
	bad.Warehouse = 9

	synctest.Test(t, func(t *testing.T) {
		var sent statements
		s.t = t
		s = s.anotherProcess(func(c *pgxpool.Config) { c.ConnConfig.Tracer = &sent })

		for _, key := range []string{"while the connection prepares its statements", "afterwards"} {
			synctest.Wait()
			sent.trips.Store(0)
			assert.Equal(t, failure.IsBadInput(assert.Err(s.submit(key, bad))), true)
			s.book(key, "good")
		}
		assert.Equal(t, sent.trips.Load(), 4+2)
	})
}

// These are the steps of "Adding a field" in docs/outbox.md. Each build runs beside the one before it.
func TestTableGetsAFieldWithAForeignKey(t *testing.T) {
	t.Parallel()
	type withOrigin struct {
		movement
		Origin *int64 `json:",omitzero"`
	}

	old := newStockTable(t, plainMovements, nil)
	old.run("ALTER TABLE SCHEMA.movement ADD origin int REFERENCES SCHEMA.warehouse")

	db := open(t, admin, old.config)
	table := postgres.Table{Name: db.In("SCHEMA.movement"), Key: "sku", ID: "id"}
	stores := storesOf[withOrigin](assert.Value(postgres.OpenTable[withOrigin](t.Context(), db, "stock", table)))

	for key, path := range judgingPaths {
		book := func(id string, origin *int64) outbox.Result[withOrigin] {
			step := func(count int, id string) (int, withOrigin, error) {
				return count + 1, withOrigin{movementOf(id), origin}, nil
			}
			outcomes, err := outbox.New(identity[string], step, path.config).Provide(stores.on(path)).Call(t.Context(), key, []string{id})
			assert.Must(t, err)
			assert.Must(t, outcomes[0].Err)
			return outcomes[0].Result
		}
		old.on(path).book(key, "a")

		// The first deployment leaves the field unset.
		book("b", nil)
		assert.Equal(t, book("a", nil).Duplicate, true)
		assert.Equal(t, old.on(path).book(key, "b").Duplicate, true)
		assert.Equal(t, old.on(path).book(key, "c").Row.Number, 3)

		// The second sets it.
		book("d", new(int64(2)))
		assert.Equal(t, *book("d", nil).Row.Origin, 2)

		origins := fmt.Sprintf("SELECT array_agg(origin ORDER BY id) FROM SCHEMA.movement WHERE sku = '%s'", key)
		assert.Equal(t, old.value(origins), "{NULL,NULL,NULL,2}")
	}
}
