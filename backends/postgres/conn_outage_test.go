package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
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
		t.Skip("starts two servers")
	}

	// A standby of the shared server would copy and sync the tables of all other tests before it starts.
	primary := ownServer(t)
	config := postgres.Config{}
	assert.Must(t, postgres.Migrate(t.Context(), newPool(t, primary.ConnString("postgres"), nil), config))

	standby, err := primary.Standby()
	if err != nil {
		t.Fatal(err)
	}
	defer standby.Close()
	var failedOver atomic.Bool
	pool := newPool(t, primary.ConnString("postgres"), func(c *pgxpool.Config) {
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
