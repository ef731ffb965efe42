package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/proxy"
)

func alwaysPing(c *pgxpool.Config) {
	c.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return true }
}

func neverPing(c *pgxpool.Config) {
	c.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false }
}

// holdAll acquires as many connections as pool may have, and so waits for those that are in use.
func holdAll(t *testing.T, pool *pgxpool.Pool) []*pgxpool.Conn {
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Patience)
	defer cancel()
	return concurrently(int(pool.Stat().MaxConns()), func(int) *pgxpool.Conn { return assert.Value(pool.Acquire(ctx)) })
}

func releaseAll(conns []*pgxpool.Conn) {
	for _, conn := range conns {
		conn.Release()
	}
}

func leadsTo(conn *pgxpool.Conn, p *proxy.Proxy) bool {
	return conn.Conn().PgConn().Conn().RemoteAddr().(*net.TCPAddr).Port == p.Addr().Port
}

// The link becomes slow, and no connection is dead. The pool keeps every connection that it had.
func TestTheApplicationsPool_ASlowLinkClosesNoConnection(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("waits for a slow link")
	}
	pooler := assert.Value(server.Pooler())
	t.Cleanup(func() { pooler.Close() })
	queryingHook := func(c *pgxpool.Config) {
		neverPing(c)
		c.PrepareConn = func(ctx context.Context, conn *pgx.Conn) (bool, error) { return conn.Ping(ctx) == nil, nil }
	}
	describing := func(c *pgxpool.Config) { c.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe }
	tests := []struct {
		name, socket string
		roundTrip    time.Duration
		prepares     bool // The pool has a round trip of its own.
		configure    func(*pgxpool.Config)
	}{
		{"pings", server.Socket(), 600 * time.Millisecond, true, alwaysPing},
		{"a hook", server.Socket(), 600 * time.Millisecond, true, queryingHook},
		{"idle for a second between requests", server.Socket(), 1200 * time.Millisecond, false, neverPing},
		{"pooler", pooler.Socket(), 600 * time.Millisecond, false, describing},
	}

	// The cases only wait, so they all run at once, whatever the limit of parallel tests is.
	concurrently(len(tests), func(i int) bool {
		tt := tests[i]
		return t.Run(tt.name, func(t *testing.T) {
			const size = 16
			p := assert.Value(proxy.New("unix", tt.socket))
			var opened atomic.Int64
			pool := newPool(t, connStringOf(p.Addr().String()), func(c *pgxpool.Config) {
				c.MaxConns = size
				c.BeforeConnect = func(context.Context, *pgx.ConnConfig) error { opened.Add(1); return nil }
				tt.configure(c)
			})
			t.Cleanup(func() { p.Close() })
			db := open(t, pool, newSchema(t))
			logs := newLogs(db)
			releaseAll(holdAll(t, pool))

			p.Slow(tt.roundTrip / 2)
			if tt.prepares {
				impatient, cancel := context.WithTimeout(t.Context(), tt.roundTrip/4)
				defer cancel()
				_, err := logs.Read(impatient, "left") // It leaves while the pool prepares its connection.
				assert.ErrorIs(t, err, context.DeadlineExceeded)
			}
			assert.Must(t, errors.Join(concurrently(4, func(key int) error {
				log, err := logs.Read(t.Context(), fmt.Sprint(key))
				if err == nil {
					_, err = logs.Commit(t.Context(), fmt.Sprint(key), log, appended(log))
				}
				return err
			})...))

			p.Slow(0)
			assert.Must(t, db.Close())
			releaseAll(holdAll(t, pool))
			t.Logf("%d connections were opened besides those of the pool", opened.Load()-pool.Stat().NewConnsCount())
			if got := pool.Stat().NewConnsCount(); got != size {
				t.Errorf("the pool has opened %d connections, want %d", got, size)
			}
		})
	})
}

// Half the connections of a pool drop packets. The first call that meets one has them all
// replaced, and the application keeps the others.
func TestTheApplicationsPool_OnlyDeadConnectionsAreClosed(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("waits for connections to be found dead")
	}
	withHook := func(c *pgxpool.Config) {
		neverPing(c)
		c.PrepareConn = func(context.Context, *pgx.Conn) (bool, error) { return true, nil }
	}
	for name, configure := range map[string]func(*pgxpool.Config){"pinged": alwaysPing, "busy": neverPing, "hook": withHook} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const size, dead = 16, 8
			doomed, sound := assert.Value(proxy.New("unix", server.Socket())), assert.Value(proxy.New("unix", server.Socket()))
			var dials atomic.Int64
			pool := newPool(t, connStringOf(sound.Addr().String()), func(c *pgxpool.Config) {
				c.MaxConns = size
				c.BeforeConnect = func(_ context.Context, c *pgx.ConnConfig) error {
					if dials.Add(1) <= dead {
						c.Port = uint16(doomed.Addr().Port)
					}
					return nil
				}
				configure(c)
			})
			t.Cleanup(func() { doomed.Close(); sound.Close() })
			logs := newLogs(open(t, pool, newSchema(t)))

			// The pool provides the connection that was released last.
			var healthy []*pgconn.PgConn
			var last []*pgxpool.Conn
			for _, conn := range holdAll(t, pool) {
				if leadsTo(conn, sound) {
					healthy = append(healthy, conn.Conn().PgConn())
					conn.Release()
				} else {
					last = append(last, conn)
				}
			}
			releaseAll(last)
			doomed.BlackHole()

			failed := 0
			for key := range size {
				if _, err := logs.Commit(t.Context(), fmt.Sprint(key), emptyLog, appended(emptyLog)); err != nil {
					assert.ErrorIs(t, err, backends.ErrUnknown)
					failed++
				}
			}
			if want := map[string]int{"pinged": 0, "busy": 1, "hook": 1}[name]; failed != want {
				t.Errorf("%d commits failed, want %d", failed, want)
			}

			// The connection of a ping that hangs keeps its place for 25 s.
			storetest.Until(t, "the end of the probes", func() bool { return pool.Stat().AcquiredConns() <= int32(1-failed) })
			kept := 0
			for _, conn := range pool.AcquireAllIdle(t.Context()) {
				if leadsTo(conn, doomed) {
					t.Error("a dead connection is still in the pool")
				}
				if slices.Contains(healthy, conn.Conn().PgConn()) {
					kept++
				}
				conn.Release()
			}
			assert.Equal(t, fmt.Sprint(kept), fmt.Sprint(size-dead))
		})
	}
}

// Every connection of the pool drops packets, as after a failover, while new ones work. They
// are either pinged before their next use, or used at once.
func TestBoundedSharedCalls_DeadConnections(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("waits for connections to be found dead")
	}
	pooler := assert.Value(server.Pooler())
	t.Cleanup(func() { pooler.Close() })
	for name, socket := range map[string]string{"pinged": server.Socket(), "busy": server.Socket(), "pooler": pooler.Socket()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := assert.Value(proxy.New("unix", socket))
			pool := newPool(t, connStringOf(p.Addr().String())+" default_query_exec_mode=exec", func(c *pgxpool.Config) {
				smallestDefault(c)
				c.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return name == "pinged" }
			})
			s := newShownLogs(open(t, pool, newSchema(t)))
			t.Cleanup(func() { p.Close() })
			for _, conn := range concurrently(4, func(int) *pgxpool.Conn { return assert.Value(pool.Acquire(t.Context())) }) {
				conn.Release()
			}
			p.BlackHole()
			assert.Must(t, errors.Join(concurrently(4, func(int) error { _, err := s.Lag(t.Context(), "kit"); return err })...))
			assert.Must(t, errors.Join(concurrently(30, func(key int) error {
				_, err := s.pipelineOf(inBatch).Call(t.Context(), fmt.Sprint(key), []string{"a"})
				return err
			})...))
			if name != "busy" {
				return
			}
			p.BlackHole()
			_, err := s.Commit(t.Context(), "new", emptyLog, appended(emptyLog))
			if !errors.Is(err, backends.ErrUnknown) || errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("a write on a dead connection: got %v, want it unknown before its deadline", err)
			}
			assert.Value(s.Commit(t.Context(), "new", emptyLog, appended(emptyLog)))
		})
	}
}

// slowLink receives 40 KB a second.
type slowLink struct{ net.Conn }

func (l slowLink) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p[:min(len(p), 4000)])
	time.Sleep(time.Duration(n) * time.Second / 40_000)
	return n, err
}

// The server is idle while its reply, which fits the socket's buffer, arrives for 3 s.
func TestBoundedSharedCalls_LargeReplyOnASlowLink(t *testing.T) {
	t.Parallel()
	e := newDB(t, func(c *pgxpool.Config) {
		c.ConnConfig.AfterNetConnect = func(_ context.Context, _ *pgconn.Config, conn net.Conn) (net.Conn, error) { return slowLink{conn}, nil }
	}).Engine("test")
	_, _, err := e.CommitLog(t.Context(), "k", 0, make([]byte, 120_000), []durable.StoredEntry{{ID: "a", Body: []byte("0")}})
	assert.Must(t, err)
	assert.Equal(t, len(assert.Value(e.ReadLog(t.Context(), "k", nil)).State), 120000)
}
