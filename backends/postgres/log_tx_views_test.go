package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type (
	entries  = []backends.At[string, string]
	viewFunc = func(s *shownLogs, ctx context.Context, tx postgres.Tx, key string, rows entries) error
	pipeline = projected.Provided[*backends.Error, string, string, string, int]
)

// pipeline returns one whose inputs are their own IDs and entries, and which does not retry. It skips what view rejects.
func (s *shownLogs) pipeline(view viewFunc) pipeline {
	return s.pipelineOf(projected.InTx("kit", view).Skipping())
}

func (s *shownLogs) pipelineOf(view shownView) pipeline {
	return projected.OnLogs(func(in string) string { return in },
		func(n int, in string, _ int64) (int, string, int, bool) { return n + 1, in, n, true },
		func(backends.At[string, string]) int { return -1 },
		schedule.Recurs(0), view).Provide(s)
}

// backlog commits n entries to a new key without projecting them.
func (s *shownLogs) backlog(t *testing.T, key string, n int) backends.Log[int, string, string] {
	t.Helper()
	log := emptyLog
	for range n {
		log = appended(log)
	}
	log, err := s.Commit(t.Context(), key, emptyLog, log)
	assert.Must(t, err)
	return log
}

func (s *shownLogs) wantRows(t *testing.T, n int) {
	t.Helper()
	assert.Equal(t, fmt.Sprint(texts(t, s.db.In("SELECT count(*) || ' ' || count(DISTINCT (key, id)) FROM SCHEMA.shown"))), fmt.Sprint([]int{n, n}))
}

func onFourConnections(t *testing.T, lockTimeout time.Duration) *shownLogs {
	t.Helper()
	config := newSchema(t)
	config.LockTimeout = lockTimeout
	return newShownLogs(open(t, newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) { c.MaxConns = 4 }), config))
}

// callKeys submits one entry to each of 64 keys at once.
func callKeys(t *testing.T, write pipeline, want projected.Status) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Patience)
	defer cancel()
	var all sync.WaitGroup
	for key := range 64 {
		all.Go(func() {
			got, err := write.Call(ctx, fmt.Sprint(key), []string{"a"})
			if err != nil || got[0].Status != want || errors.Is(got[0].Err, context.DeadlineExceeded) {
				t.Errorf("key %d: got %+v, %v, want %v before any deadline", key, got, err, want)
			}
		})
	}
	all.Wait()
}

// drain projects the backlogs of keys. It retries lock timeouts, because a slow server may still hold
// the locks of an attempt that the client has abandoned.
func drain(t *testing.T, write pipeline, keys ...string) {
	t.Helper()
	for _, key := range keys {
		var err error
		storetest.Until(t, "the locks of "+key, func() bool {
			_, err = write.Resume(t.Context(), key)
			return !postgres.IsLockTimeout(err)
		})
		assert.Must(t, err)
	}
}

func TestLockedViewTable(t *testing.T) {
	t.Parallel()
	for _, view := range []shownView{inTable, inBatch} {
		s := onFourConnections(t, 200*time.Millisecond)
		write := s.pipelineOf(view)
		finish := inOpenTx(t, s.db.In("CREATE INDEX ON SCHEMA.shown (key)"))
		callKeys(t, write, projected.Committed)
		finish()
		drain(t, write, numbered(64)...)
		s.wantRows(t, 64)
	}
}

func TestViewReadsItsStore(t *testing.T) {
	t.Parallel()
	s := onFourConnections(t, storetest.Patience)
	var running atomic.Int64
	callKeys(t, s.pipeline(func(s *shownLogs, ctx context.Context, tx postgres.Tx, key string, rows entries) error {
		defer running.Add(-1)
		if running.Add(1) > 3 {
			t.Error("views have all connections of the pool")
		}
		if _, err := s.Read(context.WithoutCancel(ctx), key); err != nil { // On a busy machine the view may time out.
			t.Errorf("read in the view: %v", err)
		}
		return s.show(ctx, tx, key, rows)
	}), projected.Projected)
	s.wantRows(t, 64)
}

// childFreeze stops itself inside a commit. Its arguments are the connection string and the schema.
func childFreeze(ctx context.Context, args []string) error {
	db := assert.Value(postgres.Open(ctx, assert.Value(pgxpool.New(ctx, args[0])), postgres.Config{Schema: args[1], IdleTxTimeout: 2 * time.Second}))
	_, err := newLogs(db).CommitWith(ctx, "k", emptyLog, appended(emptyLog), storetest.TxViews("kit", func(context.Context, any) error {
		fmt.Println("freezing")
		defer time.Sleep(storetest.Patience) // The signal may arrive later.
		return syscall.Kill(os.Getpid(), syscall.SIGSTOP)
	}))
	return err
}

func TestFrozenProcess(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("waits for the server to end a session")
	}
	config := newSchema(t)
	s := newShownLogs(open(t, newPool(t, server.ConnString("postgres"), nil), config))
	frozen := child(t, "freeze", server.ConnString("postgres"), config.Schema)
	out := assert.Value(frozen.StdoutPipe())
	assert.Must(t, frozen.Start())
	t.Cleanup(func() { frozen.Wait() }) // The end of the test's context kills it.
	assert.Value(out.Read(make([]byte, 1)))

	ctx, cancel := context.WithTimeout(t.Context(), storetest.Patience/4)
	defer cancel()
	done := make(chan error, 3)
	go func() { done <- s.Register(ctx, "late") }()
	storetest.Until(t, "Register to wait", func() bool { return len(done) > 0 || lockWait(t, admin, config) > 0 })
	for _, key := range []string{"k", "unrelated"} {
		go func() {
			_, err := s.pipeline((*shownLogs).show).Call(ctx, key, []string{"a"})
			done <- err
		}()
	}
	assert.Must(t, errors.Join(<-done, <-done, <-done))
	assert.Equal(t, assert.Value(s.Read(t.Context(), "k")).Len, 1)
}

func writeNothing(context.Context, any) error { return nil }

// A commit arrives while the view function retries a skipped entry.
func TestRetryAndCommitLockInOneOrder(t *testing.T) {
	t.Parallel()
	config := newSchema(t)
	config.LockTimeout, config.IdleTxTimeout = storetest.Patience, storetest.Patience
	s := newShownLogs(open(t, newPool(t, server.ConnString("postgres"), nil), config))
	log := s.backlog(t, "k", 1)
	mark := assert.Value(s.Move(t.Context(), "k", log.Marks[0], backends.Move{Shown: 1, Left: []backends.Left{{Pos: 0}}}))
	done := make(chan error, 1)
	_, err := s.MoveWith(t.Context(), "k", mark, backends.Move{Shown: 1, Done: []int64{0}}, storetest.TxView("kit", func(context.Context, any) error {
		go func() {
			_, err := s.CommitWith(t.Context(), "k", log, appended(log), storetest.TxViews("kit", writeNothing))
			done <- err
		}()
		awaitLockWait(t, admin, config)
		return nil
	}))
	assert.Must(t, err)
	assert.Must(t, <-done)
}

// Neither a current commit nor a stale one waits for a view function that works on a backlog.
func TestCommitsPassACatchUp(t *testing.T) {
	t.Parallel()
	s := onFourConnections(t, 0)
	log := s.backlog(t, "k", 1)
	_, err := s.MoveWith(t.Context(), "k", log.Marks[0], backends.Move{Shown: 1}, storetest.TxView("kit", func(ctx context.Context, _ any) error {
		if _, err := s.CommitWith(ctx, "k", emptyLog, appended(emptyLog), storetest.TxViews("kit", writeNothing)); !errors.Is(err, backends.ErrConflict) {
			t.Errorf("stale commit: got %v, want a conflict", err)
		}
		_, err := s.CommitWith(ctx, "k", log, appended(log), storetest.TxViews("kit", writeNothing))
		return err
	}))
	assert.Must(t, err)
}

func TestCommitsPassASharedCatchUp(t *testing.T) {
	t.Parallel()
	s := onFourConnections(t, storetest.Patience)
	log := s.backlog(t, "k", 1)
	unlock := inOpenTx(t, s.db.In("LOCK SCHEMA.shown"))
	var catchUp sync.WaitGroup
	catchUp.Go(func() { assert.Value(s.pipelineOf(inBatch).Resume(t.Context(), "k")) })
	awaitWaiter(t, s.db.In("SCHEMA.shown"))
	before := s.db.Stats().Transactions
	assert.Value(inBatch.Commit(s, t.Context(), "k", log, appended(log)))
	unlock()
	catchUp.Wait()
	assert.Equal(t, s.db.Stats().Transactions-before, 1) // The catch-up did not time out and run again.
	s.wantRows(t, 1)
}

func TestBacklogDrainsUnderStatementTimeout(t *testing.T) {
	t.Parallel()
	s := onFourConnections(t, 0)
	s.backlog(t, "k", 8)
	write := s.pipeline(func(s *shownLogs, ctx context.Context, tx postgres.Tx, key string, rows entries) error {
		if len(rows) > 2 {
			_, set := tx.Exec(ctx, "SET LOCAL statement_timeout = 20")
			_, err := tx.Exec(ctx, "SELECT pg_sleep(60)")
			return errors.Join(set, err)
		}
		return s.show(ctx, tx, key, rows)
	})
	for range 8 {
		write.Resume(t.Context(), "k") // A visit may fail, as long as the next gets further.
	}
	s.wantRows(t, 8)
}

// The view's role has no rights on the store's tables.
func TestViewSetsItsRole(t *testing.T) {
	t.Parallel()
	s := onFourConnections(t, 0)
	role := fmt.Sprint("tenant_", schemas.Add(1))
	run(t, admin, fmt.Sprintf("CREATE ROLE %[1]s; CREATE TABLE %[1]s (who text); GRANT INSERT ON %[1]s TO %[1]s", role))
	write := s.pipeline(func(_ *shownLogs, ctx context.Context, tx postgres.Tx, _ string, _ entries) error {
		_, err := tx.Exec(ctx, fmt.Sprintf("SET LOCAL ROLE %[1]s; INSERT INTO %[1]s VALUES (current_user)", role))
		return err
	})
	s.backlog(t, "k", 1)
	_, err := write.Resume(t.Context(), "k")
	assert.Must(t, err)
	assert.Value(write.Call(t.Context(), "k", []string{"a"}))
	assert.EqualSlices(t, texts(t, "TABLE "+role), []string{role, role})
}

// The registration fails on its second page.
func TestLagOfInterruptedRegister(t *testing.T) {
	t.Parallel()
	s := onFourConnections(t, 0)
	run(t, admin, s.db.In(`
		INSERT INTO SCHEMA.log (kind, key, fence, first, len, state) SELECT 'test', 10000 + n, n, 1, 3, '0' FROM generate_series(1, 1200) n;
		ALTER TABLE SCHEMA.mark ADD CHECK (log <> 1100)`))
	if err := s.Register(t.Context(), "late"); err == nil {
		t.Fatal("Register was not interrupted")
	}
	run(t, admin, s.db.In("UPDATE SCHEMA.log_view SET registered = now() - interval '1 hour'"))
	s.backlog(t, "newer than the view", 1)
	if lag := assert.Value(s.Lag(t.Context(), "late")); lag.Pending != 1201 || lag.Entries != 2401 || lag.Age < time.Hour {
		t.Errorf("got %+v, want 1201 keys with 2401 entries, for an hour", lag)
	}
}
