package postgres_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

// bothViews returns a Tx and a Batch pipeline that run one statement per entry.
func (s *shownLogs) bothViews(sql string, args func(id string) []any) map[string]pipeline {
	return map[string]pipeline{
		"tx": s.pipeline(func(_ *shownLogs, ctx context.Context, tx postgres.Tx, _ string, rows entries) (err error) {
			for i := 0; i < len(rows) && err == nil; i++ {
				_, err = tx.Exec(ctx, s.db.In(sql), args(rows[i].ID)...)
			}
			return err
		}),
		"batch": s.pipelineOf(projected.InTx("kit", func(_ *shownLogs, _ context.Context, b *postgres.Batch, _ string, rows entries) error {
			for _, row := range rows {
				b.Queue(s.db.In(sql), args(row.ID)...)
			}
			return nil
		}).Skipping()),
	}
}

func noArgs(string) []any { return nil }

// Law ContainedSettings: a session is the same after a view as before, also if a hook has prepared it.
func TestViewLeavesNoSettings(t *testing.T) {
	t.Parallel()
	const state = `SELECT concat_ws(' ', pg_backend_pid(), session_user, current_user, nullif(current_setting('app.tenant', true), ''),
		(SELECT string_agg(name || '=' || setting, ' ' ORDER BY name) FROM pg_settings WHERE source = 'session'),
		(SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()))`
	const listed = `SET synchronous_commit = off; SET search_path = nowhere; SET default_transaction_read_only = on; SET lock_timeout = '1h';
		SET session_replication_role = replica; SET TimeZone = 'Asia/Tokyo'; SET enable_sort = off; SET SESSION AUTHORIZATION pg_monitor; SET ROLE pg_read_all_stats;`
	for name, tt := range map[string]struct{ hook, view string }{
		"plain":  {"", `SET app.tenant = 'view'; SET extra_float_digits = -5; PERFORM pg_advisory_lock(pg_backend_pid());` + listed},
		"hooked": {`SET app.tenant = 'hook'; SET search_path = public; SET lock_timeout = '1min'; SET ROLE postgres`, listed},
	} {
		s := newShownLogs(newDB(t, func(c *pgxpool.Config) {
			if c.MaxConns = 1; tt.hook != "" {
				c.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error { _, err := conn.Exec(ctx, tt.hook); return err }
			}
		}))
		run(t, admin, s.db.In(`CREATE PROCEDURE SCHEMA.change() LANGUAGE plpgsql AS $$ BEGIN `+tt.view+` END $$`))
		session := func() (text string) {
			assert.Must(t, s.db.Pool().QueryRow(t.Context(), state).Scan(&text))
			return text
		}
		before := session()
		for key, write := range s.bothViews("CALL SCHEMA.change()", noArgs) {
			t.Run(name+"/"+key, func(t *testing.T) {
				s.backlog(t, key, 1)
				assert.Value(write.Resume(t.Context(), key))
				assert.Equal(t, session(), before)
				assert.Equal(t, fmt.Sprint(assert.Value(write.Call(t.Context(), key, []string{"a"}))[0].Status), "projected")
				assert.Equal(t, session(), before)
			})
		}
		if tt.hook == "" {
			assert.Value(s.bothViews("SELECT pg_advisory_lock(pg_backend_pid()); SELECT FROM absent", noArgs)["tx"].Call(t.Context(), "fails", []string{"a"}))
			assert.Equal(t, session(), before)
			s.bothViews("SET ROLE pg_monitor; COMMIT", noArgs)["tx"].Call(t.Context(), "commits", []string{"a"})
			assert.Equal(t, strings.SplitN(session(), " ", 2)[1], strings.SplitN(before, " ", 2)[1]) // On a new connection.
		}
	}
}

// Law JointCheckpoints: a view that shares a transaction starts with the session's settings, not with those of
// the view before it.
func TestJoinedViewsKeepTheirSettings(t *testing.T) {
	t.Parallel()
	s := newShownLogs(newDB(t, nil))
	var seen []string
	view := func(name string) shownView {
		assert.Must(t, s.Register(t.Context(), name))
		return projected.InTx(name, func(_ *shownLogs, ctx context.Context, tx postgres.Tx, _ string, _ entries) error {
			var state string
			err := tx.QueryRow(ctx, `SELECT concat_ws(' ', txid_current(), current_user, nullif(current_setting('app.tenant', true), ''),
				current_setting('lock_timeout'), current_setting('enable_sort'))`).Scan(&state)
			if seen = append(seen, state); err == nil {
				_, err = tx.Exec(ctx, "SET LOCAL app.tenant = 'one'; SET LOCAL lock_timeout = 0; SET LOCAL enable_sort = off; SET LOCAL ROLE pg_monitor")
			}
			return err
		})
	}
	assert.Equal(t, fmt.Sprint(assert.Value(s.pipelineOf(projected.Views(view("a"), view("b"))).Call(t.Context(), "k", []string{"a"}))[0].Status), "projected")
	assert.EqualSlices(t, seen, []string{seen[0], seen[0]})
}

// Law ContainedSettings: the server waits for the WAL. It would otherwise write it much later, because of
// wal_writer_delay.
func TestViewCannotWeakenTheCommit(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a server")
	}
	own := ownServer(t, "wal_writer_delay = 10s", "autovacuum = off")
	pool := newPool(t, own.ConnString("postgres"), func(c *pgxpool.Config) {
		c.AfterConnect = func(context.Context, *pgx.Conn) error { return nil } // So there is no RESET ALL.
	})
	assert.Must(t, postgres.Migrate(t.Context(), pool, postgres.Config{}))
	s := newShownLogs(open(t, pool, postgres.Config{}))
	run(t, pool, `CREATE TABLE written (lsn pg_lsn); CREATE PROCEDURE hurry() LANGUAGE plpgsql AS $$
		BEGIN SET LOCAL synchronous_commit = off; INSERT INTO written VALUES (pg_current_wal_insert_lsn()); END $$`)
	wantFlushed := func(what string) {
		var flushed bool
		assert.Must(t, pool.QueryRow(t.Context(), "SELECT bool_and(lsn < pg_current_wal_flush_lsn()) FROM written").Scan(&flushed))
		assert.Equal(t, printed(what, flushed), what+" true")
	}
	for key, write := range s.bothViews("CALL hurry()", noArgs) {
		s.backlog(t, key, 1)
		assert.Value(write.Resume(t.Context(), key))
		wantFlushed(key + " catch-up")
		assert.Value(write.Call(t.Context(), key, []string{"a"}))
		wantFlushed(key + " commit")
	}
}

// Every connection has cached the old type when a strict view, which was blocked, continues.
func TestViewRecoversAfterAlterType(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"cache_statement", "cache_describe"} {
		for _, large := range []any{3_000_000_000, "3000000000"} { // pgx rejects the number, and the server the text.
			s := newShownLogs(open(t, newPool(t, server.ConnString("postgres")+" default_query_exec_mode="+mode, nil), newSchema(t)))
			run(t, admin, s.db.In("CREATE TABLE SCHEMA.amount (n int)"))
			insert := s.db.In("INSERT INTO SCHEMA.amount VALUES ($1)")
			write := s.pipelineOf(projected.InTx("kit", func(_ *shownLogs, _ context.Context, b *postgres.Batch, _ string, _ entries) error {
				b.Queue(insert, large)
				return nil
			}).Strict())
			assert.Equal(t, fmt.Sprint(assert.Value(write.Call(t.Context(), "k", []string{"a"}))[0].Status), "committed")
			write.Resume(t.Context(), "k") // Stores the stall.
			concurrently(8, func(int) any { return assert.Value(s.db.Pool().Exec(t.Context(), insert, 0)) })
			run(t, admin, s.db.In("DELETE FROM SCHEMA.amount; ALTER TABLE SCHEMA.amount ALTER n TYPE bigint"))
			_, err := write.Resume(t.Context(), "k")
			assert.Must(t, err)
			assert.Equal(t, fmt.Sprint(texts(t, s.db.In("SELECT n::text FROM SCHEMA.amount"))), "[3000000000]")
		}
	}
}

// Without the types of the parameters, pgx sends a []byte as bytea. That is the view's fault, not the entry's.
func TestBytesForTextSkipNothing(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"exec", "simple_protocol"} {
		s := newShownLogs(open(t, newPool(t, server.ConnString("postgres")+" default_query_exec_mode="+mode, nil), newSchema(t)))
		for _, tt := range []struct {
			column  string
			value   any
			skipped int
		}{
			{"jsonb", []byte(`{"a": 1}`), 0}, {"json", []byte(`[]`), 0}, {"numeric", []byte("1.5"), 0}, {"jsonb", `{"a": `, 1},
		} {
			for view, write := range s.bothViews("SELECT $1::"+tt.column, func(string) []any { return []any{tt.value} }) {
				key := fmt.Sprint(schemas.Add(1))
				err := assert.Value(write.Call(t.Context(), key, []string{"a"}))[0].Err
				if left := assert.Value(s.Left(t.Context(), key, "kit")); len(left) != tt.skipped || strings.Contains(fmt.Sprint(err), "as a string") != (tt.skipped == 0) {
					t.Errorf("%s, %s, %s: got %d skipped for %v, want %d, and the remedy unless skipped", mode, view, tt.column, len(left), err, tt.skipped)
				}
			}
		}
	}
}
