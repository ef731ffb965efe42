package postgres_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/rowstore"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

var everyRow = rowstore.Range{From: 1, To: math.MaxInt64}

// addIndex does not build concurrently, which would wait for the other tests in the database.
const addIndex = "CREATE INDEX ON SCHEMA.view_row (kind, key, seq) WHERE seq > 0"

// newAppRole returns a role that has only the grants of the manual, once grant has run.
func newAppRole(t *testing.T, schema string) (role, grant string) {
	t.Helper()

	role = fmt.Sprint("app", schemas.Add(1))
	run(t, admin, "CREATE ROLE "+role+" LOGIN")

	return role, fmt.Sprintf(`GRANT USAGE ON SCHEMA %[1]q TO %[2]s; GRANT USAGE ON ALL SEQUENCES IN SCHEMA %[1]q TO %[2]s;
		GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA %[1]q TO %[2]s`, schema, role)
}

func TestPagesAndExpiry(t *testing.T) {
	t.Parallel()

	for _, indexed := range []bool{false, true} {
		t.Run(fmt.Sprint("indexed=", indexed), func(t *testing.T) {
			config := newSchema(t)
			role, grant := newAppRole(t, config.Schema)
			run(t, admin, grant)
			if indexed {
				run(t, admin, withSchema(config, addIndex))
			}

			db := open(t, newPool(t, server.ConnString("postgres")+" user="+role, nil), config)
			assert.Equal(t, assert.Value(db.Engine("test").RowsIndexed(t.Context())), indexed)
			outboxtest.RowsOnEngines(t, 5, db.Kind)
		})
	}
}

func TestRemoveUnchangedComparesRows(t *testing.T) {
	t.Parallel()

	for name, mode := range modes {
		t.Run(name, func(t *testing.T) {
			db := newDB(t, mode)
			ctx, e := t.Context(), db.Engine("test")
			assert.Must(t, e.Put(ctx, "k", append(outboxtest.StoredRows("a", "b", "c"), durable.StoredRow{ID: "empty", Body: []byte{}})))

			rows := assert.Value(e.PageRows(ctx, "k", everyRow))
			rows[0].Seq++
			rows[1].Body = []byte("other")
			assert.Equal(t, assert.Value(db.Engine("other").RemoveUnchanged(ctx, rows)), 0)
			assert.Equal(t, assert.Value(e.RemoveUnchanged(ctx, rows)), 2)
			assert.Equal(t, assert.Value(e.CountRows(ctx, "k")), 2)

			newest := rowstore.Range{From: 1, To: math.MaxInt64, NewestFirst: true, Limit: 1, OmitBodies: true}
			assert.DeepEqual(t, assert.Value(e.PageRows(ctx, "k", newest)), []rowstore.Row{{Key: "k", ID: "b", Seq: 2}})

			assert.Must(t, db.Close())
			assert.ErrorIs(t, assert.Err(e.RemoveUnchanged(ctx, rows)), postgres.ErrClosed)
			assert.ErrorIs(t, e.IndexRows(ctx), postgres.ErrClosed)
		})
	}
}

// A statement that waits for nobody is in no deadlock.
func TestRemoveUnchangedWaitsForNoRow(t *testing.T) {
	t.Parallel()

	db := newDB(t, nil)
	ctx, e := t.Context(), db.Engine("test")
	assert.Value(e.CommitWithRows(ctx, "k", 0, []byte("{}"), outboxtest.StoredRows("a", "b", "c")))
	rows := assert.Value(e.PageRows(ctx, "k", everyRow))

	rollBack := inOpenTx(t, db.In(`DELETE FROM SCHEMA.record; DELETE FROM SCHEMA.view_row WHERE id = 'b';
		INSERT INTO SCHEMA.view_row VALUES ('test', 'k', 'a', 8, ''), ('test', 'k', 'd', 9, '') ON CONFLICT DO NOTHING`))
	assert.Equal(t, assert.Value(e.RemoveUnchanged(ctx, rows)), 2)

	rollBack()
	assert.Equal(t, assert.Value(e.RemoveUnchanged(ctx, rows)), 1)
}

func TestRemoveUnchangedSparesOtherPartitions(t *testing.T) {
	t.Parallel()

	// The rows differ only in the column that chooses their partition.
	for column, values := range map[string]string{"kind": "n, 0, 0", "key": "0, n, 0", "id": "0, 0, n"} {
		t.Run(column, func(t *testing.T) {
			db := newPartitionedDB(t, map[string]string{"view_row": column})
			run(t, admin, db.In("INSERT INTO SCHEMA.view_row SELECT "+values+", 1, '' FROM generate_series(0, 7) AS n"))

			assert.Equal(t, assert.Value(db.Engine("0").RemoveUnchanged(t.Context(), []rowstore.Row{{Key: "0", ID: "0", Seq: 1}})), 1)
			assert.Equal(t, fmt.Sprint(texts(t, db.In("SELECT "+column+" FROM SCHEMA.view_row ORDER BY 1"))), "[1 2 3 4 5 6 7]")
		})
	}
}

func TestSurvey(t *testing.T) {
	t.Parallel()

	for name, mode := range modes {
		t.Run(name, func(t *testing.T) { outboxtest.Survey(t, newDB(t, mode).Kind("test")) })
	}
}

func TestRoundTripsOfAnIdleExpiry(t *testing.T) {
	t.Parallel()

	var sent statements
	db := newDB(t, func(c *pgxpool.Config) { c.ConnConfig.Tracer = &sent })
	run(t, admin, db.In(addIndex))
	run(t, admin, db.In(fmt.Sprintf(`
		INSERT INTO SCHEMA.record (kind, key, fence, behind, body) SELECT 'test', n, 1, false, '%s' FROM generate_series(1, %d) AS n;
		INSERT INTO SCHEMA.view_row SELECT kind, key, 'a', 1, '0' FROM SCHEMA.record`, outboxtest.IdleRecord, outboxtest.IdleKeys)))

	outboxtest.IdleExpiry(t, db.Kind("test"), sent.trips.Load)
}

func TestKeysWithOldRowsShareRoundTrips(t *testing.T) {
	t.Parallel()

	const keys = 320
	var sent statements
	db := newDB(t, func(c *pgxpool.Config) { c.ConnConfig.Tracer = &sent })
	run(t, admin, db.In(addIndex))
	run(t, admin, db.In(fmt.Sprintf(`
		INSERT INTO SCHEMA.record (kind, key, fence, behind, body) SELECT 'test', n, 1, false, '{}' FROM generate_series(1, %d) AS n;
		INSERT INTO SCHEMA.view_row SELECT kind, key, 9 - n, n, n::text::bytea FROM SCHEMA.record, generate_series(1, 4) AS n`, keys)))

	before := sent.trips.Load()
	isOld := func(_ string, e outbox.Entry[int]) bool { return e.Row <= 2 }
	assert.Equal(t, assert.Value(outbox.OnEngine[int](db.Kind("test")).Expire(t.Context(), isOld)), 2*keys)

	if trips := sent.trips.Load() - before; trips > keys/10 {
		t.Errorf("%d keys took %d round trips", keys, trips)
	}
}
