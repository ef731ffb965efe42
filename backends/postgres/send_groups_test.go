package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/proxy"
)

func none() storetest.Record { return storetest.Record{} }

func logOf(id string) storetest.Record {
	return storetest.Record{Body: storetest.Log{Entries: []storetest.Entry{{ID: id}}}, Behind: true}
}

// behindProxy returns a store that talks to the server through a proxy, and has prepared its
// statements. The pool has several connections, because one that gets no replies any more keeps its
// place in the pool for 15 seconds after it was closed.
func behindProxy(t *testing.T) (*proxy.Proxy, storetest.Subject) {
	t.Helper()
	p, err := proxy.New("unix", server.Socket())
	if err != nil {
		t.Fatal(err)
	}
	connString := fmt.Sprintf("host=127.0.0.1 port=%d user=postgres dbname=postgres sslmode=disable", p.Addr().Port)
	config := newSchema(t)
	config.Writers = 1
	pool := newPool(t, connString, func(c *pgxpool.Config) {
		c.MaxConns = 8
		// The pool pings a connection that was idle for a second. The fault would hit the ping.
		c.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false }
	})
	t.Cleanup(func() { p.Close() }) // Before the pool is closed, which would wait for connections without replies.
	s := kinds[0].Of(open(t, pool, config))
	warm(t, s)
	return p, s
}

// warm runs every statement once, so that all are prepared.
func warm(t *testing.T, s storetest.Subject) {
	t.Helper()
	record, err := s.Commit(t.Context(), "warm", none(), logOf("warm"))
	if err == nil {
		record, err = s.Commit(t.Context(), "warm", record, record)
	}
	if err == nil {
		_, err = s.Project(t.Context(), "warm", record)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func mustRead(t *testing.T, s storetest.Subject, key string) storetest.Record {
	t.Helper()
	record, err := s.Read(t.Context(), key)
	if err != nil {
		t.Fatal(err)
	}
	return record
}

// The connection passes nothing on any more. The call fails at its deadline, and the next call gets
// another connection.
func TestBlackHole(t *testing.T) {
	t.Parallel()
	p, s := behindProxy(t)
	var dropped atomic.Bool
	p.Judge(func(proxy.From) proxy.Verdict { dropped.Store(true); return proxy.Drop })
	var err error
	storetest.Until(t, "a commit that is sent before its deadline", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		_, err = s.Commit(ctx, "k", none(), logOf("a"))
		return dropped.Load()
	})
	p.BlackHole()
	p.Judge(nil)
	if !errors.Is(err, backends.ErrUnknown) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want it unknown at the deadline", err)
	}
	if _, err := s.Commit(t.Context(), "k", none(), logOf("a")); err != nil {
		t.Errorf("the next call: %v", err)
	}
}

// While the server is down, writes are refused, because they are not sent. They work again when it
// is back.
func TestServerIsDown(t *testing.T) {
	t.Parallel()
	p, s := behindProxy(t)
	p.Down(true)
	s.Read(t.Context(), "k") // This call finds out that the open connection is dead.
	if _, err := s.Commit(t.Context(), "k", none(), logOf("a")); !errors.Is(err, backends.ErrRefused) {
		t.Errorf("got %v, want it refused", err)
	}
	p.Down(false)
	if _, err := s.Commit(t.Context(), "k", none(), logOf("a")); err != nil {
		t.Errorf("when it is back: %v", err)
	}
}

// After a failover the pool connects to a standby. Reads and writes are refused, and so is Open.
func TestStandby(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a server")
	}
	config := newSchema(t)
	standby, err := server.Standby()
	if err != nil {
		t.Fatal(err)
	}
	defer standby.Close()
	var failedOver atomic.Bool
	pool := newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
		c.BeforeConnect = func(_ context.Context, c *pgx.ConnConfig) error {
			if failedOver.Load() {
				c.Host = filepath.Dir(standby.Socket())
			}
			return nil
		}
	})
	defer pool.Close()
	db := open(t, pool, config)
	defer db.Close()
	if _, err := kinds[0].Of(db).Commit(t.Context(), "k", none(), logOf("a")); err != nil {
		t.Fatal(err)
	}
	failedOver.Store(true)
	pool.Reset()
	for _, call := range storetest.Calls {
		for _, key := range []string{"k", "absent"} {
			err := call.Do(db.Engine("test"), storetest.Args{Context: t.Context(), Key: key, Text: "1", View: "kit"})
			if !errors.Is(err, backends.ErrRefused) || failure.IsPermanent(err) || !call.Writes && !errors.Is(err, postgres.ErrStandby) {
				t.Errorf("%s of %s: got %v, want it refused for now, and reads for ErrStandby", call.Name, key, err)
			}
		}
	}
	if _, err := postgres.Open(t.Context(), pool, config); !errors.Is(err, postgres.ErrUnsafe) {
		t.Errorf("open: got %v, want ErrUnsafe", err)
	}

	// Once the address leads to a primary again, one call fails at most.
	s := kinds[0].Of(db)
	for name, call := range map[string]func() error{
		"read":  func() error { _, err := s.Read(t.Context(), "k"); return err },
		"write": func() error { _, err := s.Commit(t.Context(), "new", none(), none()); return err },
	} {
		failedOver.Store(true)
		pool.Reset()
		err := pool.AcquireFunc(t.Context(), func(*pgxpool.Conn) error { return pool.Ping(t.Context()) })
		failedOver.Store(false)
		if first, second := call(), call(); err != nil || first == nil || second != nil {
			t.Errorf("%s with two connections to the standby (%v): got %v, then %v, want only the first to fail", name, err, first, second)
		}
	}
}

// An administrator ends the session during a write. The outcome is unknown, because that could have
// been after the COMMIT.
func TestSessionEnds(t *testing.T) {
	t.Parallel()
	pool := newPool(t, server.ConnString("postgres"), nil)
	config := newSchema(t)
	s := kinds[0].Of(open(t, pool, config))
	record, err := s.Commit(t.Context(), "k", none(), logOf("a"))
	if err != nil {
		t.Fatal(err)
	}
	held := lock(t, pool, config, "k")
	var all sync.WaitGroup
	all.Go(func() {
		if _, err := s.Commit(t.Context(), "k", record, logOf("b")); !errors.Is(err, backends.ErrUnknown) || !strings.Contains(err.Error(), "57P01") {
			t.Errorf("got %v, want it unknown for 57P01", err)
		}
	})
	pid := awaitLockWait(t, pool, config)
	if _, err := pool.Exec(t.Context(), "SELECT pg_terminate_backend($1)", pid); err != nil {
		t.Error(err)
	}
	all.Wait()
	if err := held.Rollback(t.Context()); err != nil {
		t.Error(err)
	}
	if got := mustRead(t, s, "k"); got.Fence != record.Fence {
		t.Errorf("fence: got %d, want %d", got.Fence, record.Fence)
	}
}

// One record of a group is locked for longer than the lock timeout. The statement fails, and then
// all other records are written.
func TestNeighbours(t *testing.T) {
	t.Parallel()
	config := newSchema(t)
	pool := newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
		c.ConnConfig.RuntimeParams["lock_timeout"] = "20ms"
	})
	db := open(t, pool, config)
	for _, err := range db.CommitTogether(t.Context(), []string{"a", "b", "c", "b"}, nil) {
		if err != nil && !errors.Is(err, backends.ErrConflict) {
			t.Fatal(err)
		}
	}
	s := kinds[0].Of(db)
	keys := []string{"c", "b", "a"}
	fences := fencesOf(t, s, keys)
	lock(t, pool, config, "b")
	errs := db.CommitTogether(t.Context(), append(keys, "nobody"), append(fences, 1))
	want := []error{nil, backends.ErrRefused, nil, backends.ErrConflict}
	for i, err := range errs {
		if !errors.Is(err, want[i]) {
			t.Errorf("write %d: got %v, want %v", i, err, want[i])
		}
	}
}

// A statement has several writes for one key. Exactly one of them is done, and the others fail with
// a conflict.
func TestTwiceInAGroup(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	s := kinds[0].Of(db)
	wantOne := func(errs []error) {
		t.Helper()
		var conflicts int
		for _, err := range errs {
			if errors.Is(err, backends.ErrConflict) {
				conflicts++
			} else if err != nil {
				t.Error(err)
			}
		}
		if conflicts != len(errs)-1 {
			t.Errorf("got %v, want one done and the others conflicts", errs)
		}
	}
	wantOne(db.CommitTogether(t.Context(), []string{"k", "k", "k"}, nil))
	wantOne(db.CommitTogether(t.Context(), []string{"k", "k", "k"}, fencesOf(t, s, []string{"k", "k", "k"})))
}

// The statement has each row twice, as when two puts of one page share it.
func TestOverlappingPutsKeepTheirOrder(t *testing.T) {
	t.Parallel()
	e := newDB(t, nil).Engine("test")
	var rows []durable.StoredRow
	for _, id := range numbered(200) {
		rows = append(rows, durable.StoredRow{ID: id, Body: []byte{}})
	}
	assert.Must(t, e.Put(t.Context(), "k", slices.Concat(rows, rows)))
	assert.Equal(t, fmt.Sprint(assert.Value(e.Rows(t.Context(), "k"))), fmt.Sprint(rows))
}

func fencesOf(t *testing.T, s storetest.Subject, keys []string) []backends.Fence {
	t.Helper()
	fences := make([]backends.Fence, len(keys))
	for i, key := range keys {
		fences[i] = mustRead(t, s, key).Fence
	}
	return fences
}

// Two DBs write the same keys in different orders. If there were a deadlock, a statement would be
// refused.
func TestGroupsDoNotDeadlock(t *testing.T) {
	t.Parallel()
	config := newSchema(t)
	config.LockTimeout = storetest.Patience
	var keys []string
	for n := range 50 {
		keys = append(keys, fmt.Sprint(n))
	}
	first := open(t, newPool(t, server.ConnString("postgres"), nil), config)
	for _, err := range first.CommitTogether(t.Context(), keys, nil) {
		if err != nil {
			t.Fatal(err)
		}
	}
	second := open(t, newPool(t, server.ConnString("postgres"), nil), config)
	var all sync.WaitGroup
	for i, db := range []*postgres.DB{first, second, first, second} {
		order := append(slices.Clone(keys[i*12:]), keys[:i*12]...)
		if i%2 == 1 {
			slices.Reverse(order)
		}
		s := kinds[0].Of(db)
		all.Go(func() {
			for range 20 {
				for _, err := range db.CommitTogether(t.Context(), order, fencesOf(t, s, order)) {
					if err != nil && !errors.Is(err, backends.ErrConflict) {
						t.Error(err)
					}
				}
			}
		})
	}
	all.Wait()
	if got := first.Stats().Transactions + second.Stats().Transactions; got != 1+4*20 {
		t.Errorf("transactions: got %d, want %d: no statement was refused and run again", got, 1+4*20)
	}
}

func TestGroupCommit(t *testing.T) {
	t.Parallel()
	const writers, each = 64, 20
	db := newDB(t, nil)
	s := kinds[0].Of(db)
	var all sync.WaitGroup
	for w := range writers {
		all.Go(func() {
			var record storetest.Record
			for range each {
				var err error
				if record, err = s.Commit(t.Context(), fmt.Sprint(w), record, record); err != nil {
					t.Errorf("commit: %v", err)
				}
			}
		})
	}
	all.Wait()
	got := db.Stats()
	if got.Operations != writers*each || got.Transactions > writers*each/3 {
		t.Errorf("got %+v, want %d operations in far fewer transactions", got, writers*each)
	}
	t.Logf("%.3f transactions a commit", float64(got.Transactions)/float64(got.Operations))
}

// statements counts the round trips of a pool, and its statements without BEGIN, COMMIT and settings.
type statements struct{ trips, statements atomic.Int64 }

func (s *statements) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	s.trips.Add(1)
	return ctx
}

func (s *statements) TraceBatchQuery(_ context.Context, _ *pgx.Conn, data pgx.TraceBatchQueryData) {
	if !strings.HasPrefix(data.SQL, "BEGIN") && data.SQL != "COMMIT" && !strings.Contains(data.SQL, "plan_cache_mode") {
		s.statements.Add(1)
	}
}

func (s *statements) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) {}

func (s *statements) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	s.trips.Add(1)
	s.statements.Add(1)
	return ctx
}

func (s *statements) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// A commit is one statement in one round trip, and so is a projection, however many rows it has.
func TestStatements(t *testing.T) {
	t.Parallel()
	var sent statements
	config := newSchema(t)
	db := open(t, newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) { c.ConnConfig.Tracer = &sent }), config)
	sent.trips.Store(0)
	sent.statements.Store(0)
	s := newRows(db)
	want := func(what string, err error, n int64) {
		t.Helper()
		if got, trips := sent.statements.Swap(0), sent.trips.Swap(0); err != nil || got != n || trips != n {
			t.Errorf("%s: got %d statements in %d round trips, %v, want %d", what, got, trips, err, n)
		}
	}
	record, err := s.Commit(t.Context(), "k", none(), none())
	want("create", err, 1)
	many := storetest.Record{Behind: true}
	for n := range 100 {
		many.Body.Entries = append(many.Body.Entries, storetest.Entry{ID: fmt.Sprint(n), N: n})
	}
	record, err = s.Commit(t.Context(), "k", record, many)
	want("commit", err, 1)
	_, err = s.ProjectRows(t.Context(), "k", record)
	want("project", err, 1)
	_, err = s.Missing(t.Context(), "k", record)
	want("missing", err, 1)
	_, err = s.Read(t.Context(), "k")
	want("read", err, 1)
}

func TestManyRows(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)
	storetest.ManyRows(t, kinds[2].Of(db), func() uint64 { return db.Stats().Transactions })
}

func listed(keys iter.Seq2[string, error]) (all []string, err error) {
	for key, e := range keys {
		if e != nil {
			return all, e
		}
		all = append(all, key)
	}
	return all, nil
}
