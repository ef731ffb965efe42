package postgres_test

import (
	"fmt"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
)

// These tests give the sequence of fences a new file while processes keep running.

const (
	// resetStore empties the store as test suites do, so that the sequence issues its fences again.
	resetStore = `TRUNCATE SCHEMA.record, SCHEMA.view_row, SCHEMA.log, SCHEMA.entry, SCHEMA.log_view, SCHEMA.mark, SCHEMA.left_out
		RESTART IDENTITY`

	// resetReceipts also empties the table of receiptStores.
	resetReceipts = "TRUNCATE SCHEMA.receipt; " + resetStore

	// rewriteSequence changes the salt, and nothing else.
	rewriteSequence = "ALTER SEQUENCE SCHEMA.fence CACHE 1"
)

// Law UniqueFences.
func TestResetRepeatsNoFence(t *testing.T) {
	t.Parallel()
	ctx, db := t.Context(), newDB(t, nil)
	records := kinds[0].Of(db)

	oldLog := assert.Value(newLogs(db).Commit(ctx, "k", emptyLog, appended(emptyLog)))
	oldRecord := assert.Value(records.Commit(ctx, "k", none(), logOf("old")))
	oldFences := printed(db.Stored(oldLog.Fence), db.Stored(oldLog.Marks[0].Fence), db.Stored(oldRecord.Fence))

	run(t, admin, db.In(resetStore))
	logs := newLogs(db)
	log := assert.Value(logs.Commit(ctx, "k", emptyLog, appended(emptyLog)))
	record := assert.Value(records.Commit(ctx, "k", none(), logOf("new")))
	assert.Equal(t, printed(db.Stored(log.Fence), db.Stored(log.Marks[0].Fence), db.Stored(record.Fence)), oldFences)

	assert.ErrorIs(t, assert.Err(records.Commit(ctx, "k", oldRecord, logOf("late"))), backends.ErrConflict)
	assert.ErrorIs(t, assert.Err(db.Engine("test").MoveMark(ctx, "k", oldLog.Marks[0], backends.Move{Shown: 1})), backends.ErrConflict)
	assert.ErrorIs(t, assert.Err(logs.Commit(ctx, "k", oldLog, appended(oldLog))), backends.ErrConflict)

	assert.NoError(t, assert.Err(records.Commit(ctx, "k", record, logOf("next"))))
	assert.NoError(t, assert.Err(logs.Commit(ctx, "k", log, appended(log))))
}

// forgetsResetRecord replaces the record that an outbox has cached with another that has the same stored fence.
func forgetsResetRecord(t *testing.T, db *postgres.DB, storeOf receiptsOf) {
	receiptsInTable(db, "receipt")
	own, other := openPayments(t, storeOf(db)), openPayments(t, storeOf(db))

	run(t, db.Pool(), db.In(resetReceipts))
	payCents(t, own, "a")

	run(t, db.Pool(), db.In(resetReceipts))
	assert.Value(other.Submit(t.Context(), outboxtest.Payment{ID: "x", Cents: 10}))
	assert.Equal(t, payCents(t, own, "b"), 11)
}

func TestOpenOutboxForgetsWhatAResetHasRemoved(t *testing.T) {
	onEachStore(t, func(t *testing.T, storeOf receiptsOf) { forgetsResetRecord(t, newDB(t, nil), storeOf) })
}

func TestServiceForgetsWhatAResetHasRemoved(t *testing.T) {
	t.Parallel()
	ctx, db := t.Context(), newDB(t, nil)
	own, other := openCounter(t, db), openCounter(t, db)

	run(t, admin, db.In(resetStore))
	assert.Value(own.Submit(ctx, "k", "a", 100))

	run(t, admin, db.In(resetStore))
	assert.Value(other.Submit(ctx, "k", "x", 10))
	assert.Value(own.Submit(ctx, "k", "b", 1))

	sum, _, err := openCounter(t, db).State(ctx, "k")
	assert.Must(t, err)
	assert.Equal(t, sum, 11)
}

// Law UniqueFences: a standby has the files of its primary, so after a reset only the start time tells the two
// apart. After the promotion, only the file tells two resets apart. Two histories can also have the same transaction IDs,
// so each old fence is given the xmin of the current record.
func TestResetsAroundAFailover(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), newCluster(t)
	db := open(t, c.pool, postgres.Config{})
	records := kinds[0].Of(db)
	run(t, c.pool, db.In(resetStore))

	c.detach()
	lost := assert.Value(records.Commit(ctx, "k", none(), logOf("lost")))
	lostFence := db.Stored(lost.Fence)
	lost.Fence ^= db.XminPart(lost.Fence)

	c.promote()
	promoted := assert.Value(records.Commit(ctx, "k", none(), logOf("promoted")))
	assert.Equal(t, db.Stored(promoted.Fence), lostFence)
	promotedXmin := db.XminPart(promoted.Fence)
	lost.Fence ^= promotedXmin
	assert.ErrorIs(t, assert.Err(records.Commit(ctx, "k", lost, logOf("late"))), backends.ErrConflict)

	run(t, c.pool, db.In(resetStore))
	current := assert.Value(records.Commit(ctx, "k", none(), logOf("current")))
	assert.Equal(t, db.Stored(current.Fence), lostFence)
	promoted.Fence ^= promotedXmin ^ db.XminPart(current.Fence)
	assert.ErrorIs(t, assert.Err(records.Commit(ctx, "k", promoted, logOf("late"))), backends.ErrConflict)
	assert.NoError(t, assert.Err(records.Commit(ctx, "k", current, logOf("next"))))
}

// Law UniqueFences: the server reports no file, through a function that hides the built-in one.
func TestSequenceWithoutAFile(t *testing.T) {
	t.Parallel()
	ctx, config, functions := t.Context(), newSchema(t), newSchema(t).Schema
	run(t, admin, fmt.Sprintf("CREATE FUNCTION %q.pg_relation_filenode(regclass) RETURNS oid LANGUAGE sql AS 'SELECT NULL::oid'", functions))
	pool := newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
		c.ConnConfig.RuntimeParams["search_path"] = fmt.Sprintf("%q, pg_catalog", functions)
	})
	db := open(t, pool, config)
	records := kinds[0].Of(db)

	// The new file goes unnoticed, which shows that the built-in function is hidden.
	old := assert.Value(records.Commit(ctx, "k", none(), logOf("old")))
	run(t, admin, db.In(rewriteSequence))
	assert.NoError(t, assert.Err(records.Commit(ctx, "k", old, logOf("next"))))

	run(t, admin, fmt.Sprintf("DROP SCHEMA %q CASCADE", config.Schema))
	assert.Must(t, postgres.Migrate(ctx, admin, config))
	assert.Value(records.Commit(ctx, "k", none(), logOf("new")))
	assert.ErrorIs(t, assert.Err(records.Commit(ctx, "k", old, logOf("late"))), backends.ErrConflict)
}

// Law ExactlyOnceInTx: the salt changes after a view has locked its checkpoint and written its row, and before it
// advances the checkpoint.
func TestNewSaltDuringACatchUpRepeatsNoRow(t *testing.T) {
	t.Parallel()

	for name, view := range map[string]shownView{"Tx": inTable, "Batch": inBatch} {
		t.Run(name, func(t *testing.T) {
			ctx, tracer := t.Context(), &beforeTrips{do: func(string) {}}
			s := traced(t, server.ConnString("postgres"), tracer)
			s.backlog(t, "k", 1)

			statements, _ := s.db.Texts()
			rewrite := sync.OnceFunc(func() { assert.NoError(t, assert.Err(admin.Exec(ctx, s.db.In(rewriteSequence)))) })
			tracer.do = func(sql string) {
				if sql == statements["moveMarks"] {
					rewrite()
				}
			}

			assert.ErrorIs(t, assert.Err(s.pipelineOf(view).Resume(ctx, "k")), backends.ErrConflict)
			s.wantRows(t, 0)

			assert.NoError(t, assert.Err(s.pipelineOf(view).Resume(ctx, "k")))
			s.wantRows(t, 1)
		})
	}
}

func TestOpenOutboxOutlivesANewSalt(t *testing.T) {
	t.Parallel()
	db := withPoolOfFour(t, server.ConnString("postgres"), newSchema(t))
	rewrite := func() { run(t, admin, db.In(rewriteSequence)) }

	outlives(t, db, rewrite, rewrite, rewrite)
}
