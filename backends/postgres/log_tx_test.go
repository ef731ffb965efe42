package postgres_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/sim"
)

func TestInTx(t *testing.T) {
	t.Parallel()
	inTx(t, newPool(t, server.ConnString("postgres"), nil))
}

// Laws ExactlyOnceInTx, RecordedSkips, GuessesAreChecked and JointCheckpoints: see storetest.InTx
// and storetest.Hints.
func inTx(t *testing.T, pool *pgxpool.Pool) {
	t.Helper()
	conform(t, pool, func(ctx context.Context, tx postgres.Tx, sql string, args ...any) error {
		_, err := tx.Exec(ctx, sql, args...)
		return err
	})
}

func TestInBatch(t *testing.T) {
	t.Parallel()
	inBatches(t, newPool(t, server.ConnString("postgres"), nil))
}

func inBatches(t *testing.T, pool *pgxpool.Pool) {
	t.Helper()
	conform(t, pool, func(_ context.Context, b *postgres.Batch, sql string, args ...any) error {
		b.Queue(sql, args...)
		return nil
	})
}

func conform[Tx any](t *testing.T, pool *pgxpool.Pool, exec func(ctx context.Context, tx Tx, sql string, args ...any) error) {
	t.Helper()
	db := open(t, pool, newSchema(t))
	run(t, admin, db.In("CREATE TABLE SCHEMA.statement (n serial, key text, id text)"))
	tables := enginetest.Tables[Tx]{
		Kind: db.Kind,
		Insert: func(tx Tx, ctx context.Context, key, id string) error {
			return exec(ctx, tx, db.In("INSERT INTO SCHEMA.statement (key, id) VALUES ($1, $2)"), key, id)
		},
		Fail: func(tx Tx, ctx context.Context) { exec(ctx, tx, "SELECT FROM absent") },
		Remove: func(t *testing.T, key, id string) {
			run(t, admin, db.In("DELETE FROM SCHEMA.statement WHERE key = '"+key+"' AND id = '"+id+"'"))
		},
		Rows: func(t *testing.T, key string) []string {
			rows, _ := admin.Query(t.Context(), db.In("SELECT id FROM SCHEMA.statement WHERE key = $1 ORDER BY n"), key)
			ids, err := pgx.CollectRows(rows, pgx.RowTo[string])
			if err != nil {
				t.Fatal(err)
			}
			return ids
		},
		Transactions: func() uint64 { return db.Stats().Transactions },
	}
	enginetest.InTx(t, tables)
	storetest.Hints(t, storetest.Tables[Tx]{Kind: tables.Kind, Insert: tables.Insert, Rows: tables.Rows, Transactions: tables.Transactions})
}

// shownLogs are logs whose view is a table of its own, which takes a row as often as it is given
// it.
type shownLogs struct {
	*logs
	db *postgres.DB
}

func newShownLogs(db *postgres.DB) *shownLogs {
	var err error
	for range 2 { // If two create it at once, one of them fails.
		_, err = db.Pool().Exec(context.Background(), db.In("CREATE TABLE IF NOT EXISTS SCHEMA.shown (n bigserial, key text, id text)"))
	}
	if err != nil {
		panic(err)
	}
	return &shownLogs{newLogs(db), db}
}

func (s *shownLogs) show(ctx context.Context, tx postgres.Tx, key string, rows []backends.At[string, string]) error {
	for _, row := range rows {
		if _, err := tx.Exec(ctx, s.db.In("INSERT INTO SCHEMA.shown (key, id) VALUES ($1, $2)"), key, row.ID); err != nil {
			return err
		}
	}
	return nil
}

func (s *shownLogs) shown(ctx context.Context, key string) ([]string, error) {
	rows, err := s.db.Pool().Query(ctx, s.db.In("SELECT id FROM SCHEMA.shown WHERE key = $1 ORDER BY n"), key)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowTo[string])
}

type shownView = projected.LogView[*shownLogs, string, string, backends.Log[int, string, string]]

func shownKit(open func(*testing.T) *shownLogs, view shownView) *sim.LogKit[*shownLogs] {
	kit := sim.ForLogView(open, view, (*shownLogs).shown)
	kit.Key = sim.AnyText
	return kit
}

var inTable = projected.InTx("kit", (*shownLogs).show)

func writeShown(db *postgres.DB) error { return shownKit(nil, inTable).WriteForever(newShownLogs(db)) }

// Law ExactlyOnceInTx: the kit, whose child shows entries in the transactions that commit them, and
// is killed with its server. The kit itself looks at what is between a commit and its projection,
// so its own commits are those of the store.
func TestInTxKit(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("kills servers")
	}
	testViewKit(t, inTable, "serve and write shown")
}

func writeBatches(db *postgres.DB) error {
	return shownKit(nil, inBatch).WriteForever(newShownLogs(db))
}

func TestInBatchKit(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("kills servers")
	}
	testViewKit(t, inBatch, "serve and write batches")
}

func testViewKit(t *testing.T, view shownView, child string) {
	s := schema[*shownLogs]{of: newShownLogs, config: newSchema(t), server: server}
	view.Commit = (*shownLogs).Commit
	kit := tell(s, shownKit(s.open, view))
	kit.Child = sim.Child[*shownLogs]{Start: starts(child), Open: s.leftByServer}
	kit.Server.Start = s.start
	kit.Test(t)
}
