package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/proxy"
	"github.com/goferry/goferry/projected"
)

// smallestDefault gives a pool the default size of machines with up to four cores.
func smallestDefault(c *pgxpool.Config) { c.MaxConns = 4 }

// L83: every connection of the pool drops packets, as after a failover, while new ones work. They
// are either pinged before their next use, or used at once.
func TestL83DeadConnections(t *testing.T) {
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

// L83: the server is idle while its reply, which fits the socket's buffer, arrives for 3 s.
func TestL83LargeReplyOnASlowLink(t *testing.T) {
	t.Parallel()
	e := newDB(t, func(c *pgxpool.Config) {
		c.ConnConfig.AfterNetConnect = func(_ context.Context, _ *pgconn.Config, conn net.Conn) (net.Conn, error) { return slowLink{conn}, nil }
	}).Engine("test")
	_, _, err := e.CommitLog(t.Context(), "k", 0, make([]byte, 120_000), []durable.StoredEntry{{ID: "a", Body: []byte("0")}})
	assert.Must(t, err)
	assert.Equal(t, len(assert.Value(e.ReadLog(t.Context(), "k", nil)).State), 120000)
}

// L84: the keys below stuck are stuck until the others have finished, and have no deadline. There
// are more of them than connections and workers.
func TestL84StuckKeys(t *testing.T) {
	t.Parallel()
	const keys, stuck, rounds = 100, 10, 3
	const lockLogs = "SELECT FROM SCHEMA.log WHERE key::int < 10 FOR UPDATE"
	var hang atomic.Bool
	hanging := projected.InTx("kit", func(s *shownLogs, ctx context.Context, tx postgres.Tx, key string, rows entries) error {
		if hang.Load() && assert.Value(strconv.Atoi(key)) < stuck {
			if _, err := tx.Exec(ctx, "SELECT pg_sleep(60)"); err != nil {
				return err
			}
		}
		return s.show(ctx, tx, key, rows)
	})
	locking := projected.InTx("kit", func(s *shownLogs, ctx context.Context, b *postgres.Batch, key string, rows entries) error {
		b.Queue(s.db.In("UPDATE SCHEMA.shown SET id = id WHERE key = $1"), key)
		return s.queue(ctx, b, key, rows)
	})
	withoutView := inBatch
	withoutView.Commit = (*shownLogs).Commit
	for name, tt := range map[string]struct {
		view shownView
		lock string
	}{
		"locked logs":         {withoutView, lockLogs},
		"locked logs, Batch":  {inBatch, lockLogs},
		"locked logs, Tx":     {inTable, lockLogs},
		"locked rows of view": {locking, "SELECT FROM SCHEMA.shown WHERE key::int < 10 FOR UPDATE"},
		"hanging Tx":          {hanging, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if testing.Short() && name != "locked logs" {
				t.Skip("waits for lock timeouts")
			}
			s := newShownLogs(newDB(t, smallestDefault))
			write := s.pipelineOf(tt.view)
			submit(t, write, keys, "first")
			drain(t, write, numbered(keys)...)
			release := func() { hang.Store(false) }
			if tt.lock != "" {
				release = inOpenTx(t, s.db.In(tt.lock))
			} else {
				hang.Store(true)
			}
			ctx, cancel := context.WithCancel(t.Context())
			var blocked sync.WaitGroup
			for key := range stuck {
				blocked.Go(func() {
					for ctx.Err() == nil {
						write.Call(ctx, fmt.Sprint(key), []string{"stuck"})
					}
				})
			}
			patient, stop := context.WithTimeout(t.Context(), storetest.Patience)
			defer stop()
			began := time.Now()
			assert.Must(t, errors.Join(concurrently(keys-stuck, func(n int) error {
				for _, id := range numbered(rounds) {
					if _, err := write.Call(patient, fmt.Sprint(stuck+n), []string{id}); err != nil {
						return err
					}
				}
				return nil
			})...))
			t.Logf("the healthy keys took %v", time.Since(began))
			drain(t, write, numbered(keys)[stuck:]...)
			cancel()
			blocked.Wait()
			release()
			for _, key := range numbered(stuck) {
				storetest.Until(t, "a key that was stuck", func() bool {
					got, err := write.Call(t.Context(), key, []string{"stuck"})
					return err == nil && got[0].Status == projected.Projected
				})
			}
			s.wantRows(t, keys+stuck+(keys-stuck)*rounds)
		})
	}
}

// L84: a commit times out while it waits for the turn of its view. It does not queue with the stuck keys for that.
func TestL84WaitingForTheTurnSetsNoKeyApart(t *testing.T) {
	t.Parallel()
	s := newShownLogs(newDB(t, smallestDefault))
	submit(t, s.pipelineOf(inBatch), 1, "first")
	read := assert.Value(s.Read(t.Context(), "0"))
	assert.Must(t, s.db.BesideStuckKeys(t.Context(), func() error {
		_, err := inBatch.Commit(s, t.Context(), "0", read, appended(read))
		return err
	}))
	s.wantRows(t, 2)
}

// L84: a tenth of 1,000 rows are locked. One timeout and one query find them all.
func TestLockedRowsLeaveTheirStatement(t *testing.T) {
	t.Parallel()
	db, keys := newDB(t, nil), numbered(1000)
	assert.Must(t, errors.Join(db.CommitTogether(t.Context(), keys, nil)...))
	var fences []backends.Fence
	for _, key := range keys {
		fences = append(fences, assert.Value(db.Kind("test").Read(t.Context(), key)).Fence)
	}
	unlock := inOpenTx(t, db.In("SELECT FROM SCHEMA.record WHERE key::int < 100 FOR UPDATE"))
	defer unlock()
	before := db.Stats().Transactions
	errs := db.UpdateAroundLocks(t.Context(), keys, fences)
	assert.Must(t, errors.Join(errs[100:]...))
	assert.Equal(t, printed(slices.Contains(errs[:100], nil), db.Stats().Transactions-before), "false 2")
}

// L85: more writers want a turn than PgBouncer has connections. The holder of the turn still commits.
func TestL85TurnsLeavePoolerConnections(t *testing.T) {
	t.Parallel()
	const writers, connections = 24, 20
	pooler, config := assert.Value(server.Pooler()), newSchema(t)
	t.Cleanup(func() { pooler.Close() })
	db := open(t, newPool(t, pooler.ConnString("stock")+" default_query_exec_mode=exec pool_max_conns=80", nil), config)
	take := func() func() {
		return db.Engine("test").TakeTurn(t.Context(), "k", storetest.Patience, storetest.Patience)
	}
	release := take()
	var all sync.WaitGroup
	var refused atomic.Int64
	for range writers - 1 {
		all.Go(func() {
			if release := take(); release != nil {
				release()
			} else {
				refused.Add(1)
			}
		})
	}
	defer all.Wait()
	defer release()
	storetest.Until(t, "the waiters", func() bool {
		return int(refused.Load())+len(texts(t, "SELECT mode FROM pg_locks WHERE locktype = 'advisory' AND NOT granted")) >= connections-1
	})
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	assert.Value(newLogs(db).Commit(ctx, "k", emptyLog, appended(emptyLog)))
}
