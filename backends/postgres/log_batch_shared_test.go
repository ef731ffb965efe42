package postgres_test

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/proxy"
	"github.com/goferry/goferry/projected"
)

func (s *shownLogs) queue(_ context.Context, b *postgres.Batch, key string, rows entries) error {
	for _, row := range rows {
		b.Queue(s.db.In("INSERT INTO SCHEMA.shown (key, id) VALUES ($1, $2)"), key, row.ID)
	}
	return nil
}

var inBatch = projected.InTx("kit", (*shownLogs).queue)

// batched returns a pipeline whose view queues its rows, and then calls more.
func (s *shownLogs) batched(more func(b *postgres.Batch, key string)) pipeline {
	return s.pipelineOf(projected.InTx("kit", func(s *shownLogs, ctx context.Context, b *postgres.Batch, key string, rows entries) error {
		defer more(b, key)
		return s.queue(ctx, b, key, rows)
	}).Skipping())
}

// concurrently calls f for the numbers below n, and returns the results.
func concurrently[T any](n int, f func(i int) T) []T {
	results := make([]T, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { results[i] = f(i) })
	}
	all.Wait()
	return results
}

// submit sends one entry to each of n keys at once, and returns the statuses or errors.
func submit(t *testing.T, write pipeline, n int, id string) []string {
	return concurrently(n, func(key int) string {
		got, err := write.Call(t.Context(), fmt.Sprint(key), []string{id})
		if err != nil {
			return err.Error()
		}
		return got[0].Status.String()
	})
}

// beforeTrips calls a function with the last statement of each round trip.
type beforeTrips struct {
	statements
	do func(sql string)
}

func (b *beforeTrips) TraceBatchStart(ctx context.Context, conn *pgx.Conn, data pgx.TraceBatchStartData) context.Context {
	b.do(data.Batch.QueuedQueries[data.Batch.Len()-1].SQL)
	return b.statements.TraceBatchStart(ctx, conn, data)
}

func traced(t *testing.T, connString string, tracer *beforeTrips) *shownLogs {
	config := newSchema(t)
	config.LockTimeout = storetest.Patience
	return newShownLogs(open(t, newPool(t, connString, func(c *pgxpool.Config) { c.ConnConfig.Tracer = tracer }), config))
}

// Each round trip sleeps in virtual time, which passes only when all other callers are queued.
func TestWaitingKeysShareRoundTrips(t *testing.T) {
	t.Parallel()
	const keys = 256
	config := newSchema(t)
	config.LockTimeout, config.IdleTxTimeout = storetest.Patience, storetest.Patience
	measure := func(what string, maxTrips float64, call func(s *shownLogs, write pipeline, key string) error) {
		synctest.Test(t, func(t *testing.T) {
			sent := &beforeTrips{do: func(string) { time.Sleep(time.Millisecond) }}
			s := newShownLogs(open(t, newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) { c.ConnConfig.Tracer = sent }), config))
			var waiting sync.WaitGroup // All view functions run at once, so none holds a connection.
			waiting.Add(keys)
			write := s.batched(func(*postgres.Batch, string) { waiting.Done(); waiting.Wait() })
			trips, transactions := sent.trips.Load(), s.db.Stats().Transactions
			assert.Must(t, errors.Join(concurrently(keys, func(key int) error { return call(s, write, fmt.Sprint(key)) })...))
			trips, transactions = sent.trips.Load()-trips, s.db.Stats().Transactions-transactions
			if float64(trips) > maxTrips*keys || float64(transactions) > 0.05*keys {
				t.Errorf("%s: got %d round trips and %d transactions for %d keys", what, trips, transactions, keys)
			}
		})
	}
	for _, what := range []string{"new keys", "existing keys"} {
		measure(what, 0.15, func(_ *shownLogs, write pipeline, key string) error {
			_, err := write.Call(context.Background(), key, []string{what})
			return err
		})
	}
	s := newShownLogs(open(t, admin, config))
	s.wantRows(t, 2*keys)
	run(t, admin, s.db.In("TRUNCATE SCHEMA.shown; UPDATE SCHEMA.mark SET shown = 0, behind = true"))
	measure("catching up", 0.25, func(_ *shownLogs, write pipeline, key string) error {
		_, err := write.Resume(context.Background(), key)
		return err
	})
	s.wantRows(t, 2*keys)
	measure("reading records", 0.15, func(s *shownLogs, _ pipeline, key string) error {
		_, err := s.db.Engine("test").Read(context.Background(), key)
		return err
	})
}

type panicking struct{}

func (panicking) Value() (driver.Value, error) { panic("no value") }

// The view of the second of three keys fails in a shared commit, and in a shared catch-up.
func TestSharedFailureAffectsOneKey(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		sql     string
		args    []any
		skipped int
	}{
		"poison row":   {"SELECT 1 / $1::int", []any{0}, 1},
		"overflow":     {"SELECT $1::int", []any{3_000_000_000}, 1},
		"panic":        {"SELECT $1::text", []any{panicking{}}, 1},
		"deferred":     {"INSERT INTO SCHEMA.once VALUES (1), (1)", nil, 1},
		"no table":     {"SELECT FROM absent", nil, 0},
		"lost session": {"SELECT pg_terminate_backend(pg_backend_pid())", nil, 0},
		"commit":       {"COMMIT", nil, 0},
		"rollback":     {"/* SELECT */ ROLLBACK AND CHAIN", nil, 0},
		"two in one":   {"SELECT 1; ROLLBACK", nil, 0},
		"role":         {"SET LOCAL ROLE postgres", nil, 0},
		"set_config":   {"SELECT set_config('app.tenant', '1', true)", nil, 0},
	}
	for _, mode := range []string{"cache_statement", "simple_protocol"} {
		s := traced(t, server.ConnString("postgres")+" default_query_exec_mode="+mode, &beforeTrips{do: func(string) {}})
		run(t, admin, s.db.In("CREATE TABLE SCHEMA.once (n int UNIQUE INITIALLY DEFERRED)"))
		for name, tt := range tests {
			t.Run(mode+"/"+name, func(t *testing.T) {
				write := s.batched(func(b *postgres.Batch, key string) {
					if key == "1" {
						b.Queue(s.db.In(tt.sql), tt.args...)
					}
				})
				run(t, admin, s.db.In("DELETE FROM SCHEMA.shown; DELETE FROM SCHEMA.log"))
				s.db.ShareCommits(3)
				assert.Equal(t, fmt.Sprint(submit(t, write, 3, "a")), "[projected committed projected]")
				assert.Equal(t, len(assert.Value(s.Left(t.Context(), "1", "kit"))), tt.skipped)
				s.wantRows(t, 2)

				run(t, admin, s.db.In("DELETE FROM SCHEMA.shown; UPDATE SCHEMA.mark SET shown = 0, behind = true, stall = ''"))
				s.db.ShareMoves(3)
				assert.Equal(t, fmt.Sprint(concurrently(3, func(key int) bool {
					_, err := write.Resume(t.Context(), fmt.Sprint(key))
					return err == nil
				})), "[true false true]")
				s.wantRows(t, 2)
			})
		}
	}
}

// The server names the statement that fails a transaction of 32 keys. Only its key is set apart, and
// the others stay together.
func TestRecoveryOfStores_FailedTransactionStaysShared(t *testing.T) {
	t.Parallel()
	s := onFourConnections(t, storetest.Patience)
	submit(t, s.pipelineOf(inBatch), 32, "a")
	run(t, admin, s.db.In("DELETE FROM SCHEMA.shown; UPDATE SCHEMA.mark SET shown = 0, behind = true, stall = 'outage'; ALTER TABLE SCHEMA.shown ADD CHECK (key <> '7')"))
	s.db.ShareMoves(32)
	before := s.db.Stats().Transactions
	concurrently(32, func(key int) error {
		_, err := s.pipelineOf(inBatch.Strict()).Resume(t.Context(), fmt.Sprint(key))
		return err
	})
	s.wantRows(t, 31)
	after := s.db.Engine("test").Sharing()
	assert.Equal(t, printed(after.KeysApart, after.Transactions-before), "1 5") // Merged, unmerged, the others, the key, its stall.
}

// One transaction has a stale commit, two commits with the same fence, and one whose view is behind.
func TestSharedConflicts(t *testing.T) {
	t.Parallel()
	s := onFourConnections(t, storetest.Patience)
	submit(t, s.pipelineOf(inBatch), 3, "a")
	keys := []string{"0", "1", "1", "2"}
	read := concurrently(len(keys), func(i int) backends.Log[int, string, string] { return assert.Value(s.Read(t.Context(), keys[i])) })
	assert.Value(s.Commit(t.Context(), "0", read[0], appended(read[0])))
	run(t, admin, s.db.In("UPDATE SCHEMA.mark SET shown = 0, behind = true WHERE log = (SELECT id FROM SCHEMA.log WHERE key = '2'); DELETE FROM SCHEMA.shown"))
	s.db.ShareCommits(len(keys))
	before := s.db.Stats().Transactions
	lost := concurrently(len(keys), func(i int) bool {
		_, err := inBatch.Commit(s, t.Context(), keys[i], read[i], appended(read[i]))
		return errors.Is(err, backends.ErrConflict)
	})
	assert.Equal(t, printed(lost[0], lost[1] != lost[2], lost[3], s.db.Stats().Transactions-before), "true true false 1")
	if _, err := inBatch.Commit(s, t.Context(), "0", read[0], appended(read[0])); !errors.Is(err, backends.ErrConflict) {
		t.Errorf("a stale commit by itself: got %v, want a conflict", err)
	}
	assert.Equal(t, fmt.Sprint(texts(t, s.db.In("SELECT key FROM SCHEMA.shown"))), "[1]")

	s.db.ShareMoves(2) // Two projections of one checkpoint.
	errs := concurrently(2, func(int) error {
		_, err := s.pipelineOf(inBatch).Resume(t.Context(), "2")
		return err
	})
	if (errs[0] == nil) == (errs[1] == nil) || !errors.Is(errors.Join(errs...), backends.ErrConflict) {
		t.Errorf("got %v, want one success and one conflict", errs)
	}
	s.wantRows(t, 3)
}

func TestSharedUnknownOutcome(t *testing.T) {
	t.Parallel()
	p := assert.Value(proxy.New("unix", server.Socket()))
	defer p.Close()
	var lose atomic.Bool
	s := traced(t, connStringOf(p.Addr().String())+" default_query_exec_mode=exec", &beforeTrips{do: func(sql string) {
		if sql == "COMMIT" && lose.Swap(false) {
			p.Arm(proxy.LoseReply)
		}
	}})
	lose.Store(true)
	s.db.ShareCommits(3)
	assert.Equal(t, fmt.Sprint(concurrently(3, func(key int) bool {
		_, err := inBatch.Commit(s, t.Context(), fmt.Sprint(key), emptyLog, appended(emptyLog))
		return errors.Is(err, backends.ErrUnknown)
	})), "[true true true]")
	assert.Equal(t, fmt.Sprint(submit(t, s.pipelineOf(inBatch), 3, "0")), "[projected projected projected]")
	s.wantRows(t, 3)
}

// Keys update common rows, so shared transactions lock them in different orders.
func TestSharedDeadlocks(t *testing.T) {
	t.Parallel()
	const keys, rounds = 32, 3
	config := newSchema(t)
	config.MaxGroup = 8
	s := newShownLogs(open(t, newPool(t, server.ConnString("postgres"), nil), config))
	run(t, admin, s.db.In("CREATE TABLE SCHEMA.total AS SELECT id, 0 AS n FROM generate_series(0, 3) AS id"))
	write := s.pipelineOf(projected.InTx("kit", func(_ *shownLogs, _ context.Context, b *postgres.Batch, key string, rows entries) error {
		b.Queue(s.db.In("UPDATE SCHEMA.total SET n = n + $2 WHERE id = $1::text::int % 4 RETURNING pg_sleep(0.002)"), key, len(rows))
		return nil
	}))
	for _, id := range numbered(rounds) {
		submit(t, write, keys, id)
	}
	drain(t, write, numbered(keys)...)
	assert.Equal(t, fmt.Sprint(texts(t, s.db.In("SELECT n::text FROM SCHEMA.total"))), "[24 24 24 24]")
}

// A statement of 2.1 s does not fail its commit, and is part of it if ViewTimeout allows.
func TestViewTimeout(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("waits for the time limit of a view")
	}
	const sql = "SELECT pg_sleep(2.1)"
	for shown, timeout := range []time.Duration{0, time.Minute} {
		config := newSchema(t)
		config.ViewTimeout = timeout
		s := newShownLogs(open(t, newPool(t, server.ConnString("postgres"), nil), config))
		for key, view := range []shownView{
			projected.InTx("kit", func(_ *shownLogs, ctx context.Context, tx postgres.Tx, _ string, _ entries) error {
				return tx.QueryRow(ctx, sql).Scan(nil)
			}),
			projected.InTx("kit", func(_ *shownLogs, _ context.Context, b *postgres.Batch, _ string, _ entries) error {
				b.Queue(sql)
				return nil
			}),
		} {
			log := assert.Value(view.Commit(s, t.Context(), fmt.Sprint(key), emptyLog, appended(emptyLog)))
			assert.Equal(t, printed(log.Len, log.Marks[0].Shown), fmt.Sprint(1, shown))
		}
	}
}

func TestASlowViewNamesItsLimit(t *testing.T) {
	t.Parallel()
	config := newSchema(t)
	config.ViewTimeout = 20 * time.Millisecond
	s := newShownLogs(open(t, newPool(t, server.ConnString("postgres"), nil), config))

	const sql = "SELECT pg_sleep(60)"
	for key, view := range map[string]shownView{
		"Tx": projected.InTx("kit", func(_ *shownLogs, ctx context.Context, tx postgres.Tx, _ string, _ entries) error {
			return tx.QueryRow(ctx, sql).Scan(nil)
		}),
		"Batch": projected.InTx("kit", func(_ *shownLogs, _ context.Context, b *postgres.Batch, _ string, _ entries) error {
			b.Queue(sql)
			return nil
		}),
	} {
		log := assert.Value(s.Commit(t.Context(), key, emptyLog, appended(emptyLog)))

		failed, err := view.Project(s, t.Context(), key, log)
		if text := fmt.Sprint(failed, err); !strings.Contains(text, "Config.ViewTimeout") {
			t.Errorf("%s: got %s, want the name of the limit", key, text)
		}
	}
}

func TestViewRestartsItsTransaction(t *testing.T) {
	t.Parallel()
	s := onFourConnections(t, 0)
	for _, sql := range []string{"ROLLBACK; BEGIN", "ROLLBACK AND CHAIN", "COMMIT AND CHAIN"} {
		_, err := s.CommitWith(t.Context(), sql, emptyLog, appended(emptyLog), storetest.TxViews("kit", func(ctx context.Context, tx any) error {
			assert.Value(tx.(postgres.Tx).Exec(ctx, sql))
			return s.show(ctx, tx.(postgres.Tx), sql, entries{{}})
		}))
		if !errors.Is(err, backends.ErrUnknown) {
			t.Errorf("%s: got %v, want an unknown outcome", sql, err)
		}
	}
	s.wantRows(t, 0)
}
