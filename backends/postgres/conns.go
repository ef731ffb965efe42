package postgres

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

var errDeadConn = errors.New("the connection stopped responding")

const (
	// slowCall is how long a call may wait before others stop waiting for it.
	slowCall = 250 * time.Millisecond
	// silence is how long a call may go without a reply before its connection is suspected.
	silence = time.Second
	// stallTime is how long pgx counts a dead connection against its pool.
	stallTime = 15 * time.Second
	maxSpares = 4
)

// conns hands out connections, and gets past those that drop packets, as after a failover.
type conns struct {
	pool    *pgxpool.Pool
	pooled  bool         // A pooler hides which session of the server a connection has.
	stalled atomic.Int64 // When the pool last failed to provide a connection in time, in Unix nanoseconds.

	exhausted atomic.Int64 // Until when the pool counts as exhausted, in Unix nanoseconds.

	mu             sync.Mutex
	spares, checks *pgxpool.Pool // guarded by mu; made on first use
	closed         bool          // guarded by mu
}

// extra returns one of the DB's own pools, which are empty unless there has just been trouble.
func (c *conns) extra(pool **pgxpool.Pool, size int32) *pgxpool.Pool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if *pool == nil && !c.closed {
		config := c.pool.Config()
		config.MaxConns, config.MinConns, config.MinIdleConns = min(size, config.MaxConns), 0, 0
		config.MaxConnIdleTime, config.HealthCheckPeriod = time.Second, time.Second
		config.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false }
		*pool, _ = pgxpool.NewWithConfig(context.Background(), config) // It fails only for a size below 1.
	}
	if *pool == nil {
		return c.pool
	}
	return *pool
}

func (c *conns) close() {
	c.mu.Lock()
	extra := []*pgxpool.Pool{c.spares, c.checks}
	c.spares, c.checks, c.closed = nil, nil, true
	c.mu.Unlock()
	for _, pool := range extra {
		if pool != nil {
			pool.Close()
		}
	}
}

// reset closes the idle connections, and the others once they are released.
func (c *conns) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, pool := range []*pgxpool.Pool{c.pool, c.spares} {
		if pool != nil {
			pool.Reset()
		}
	}
}

// acquire takes a spare connection if the pool is full and has recently stalled. Nothing else frees a
// pool whose connections hang in its own pings.
func (c *conns) acquire(ctx context.Context) (*pgxpool.Conn, error) {
	for wait := 2 * slowCall; ; wait *= 2 {
		pool, before := c.pool, c.pool.Stat()
		if before.IdleConns() == 0 && before.TotalConns() >= before.MaxConns() && time.Since(time.Unix(0, c.stalled.Load())) < stallTime {
			pool = c.extra(&c.spares, maxSpares)
		}
		limited, cancel := context.WithTimeout(ctx, wait)
		conn, err := c.take(limited, pool, before, wait)
		// A ping has its own copy of the deadline, and may notice it first.
		deadline, _ := limited.Deadline()
		cancel()
		if err == nil {
			return conn, nil
		}
		if ctx.Err() != nil || time.Until(deadline) > 0 {
			return nil, &notSentError{err}
		}
		c.stalled.Store(time.Now().UnixNano())
		if before.IdleConns() > 0 && pool.Stat().IdleConns() > 0 {
			pool.Reset() // A ping has hung, and so would those of the other idle connections.
		}
	}
}

// use runs f with a connection, and closes that if it is dead. The error is then errDeadConn. It is dead if
// f has not returned within patience or, if that is zero, once the server says so. After answered is set,
// f is left alone: the server may be idle while a large reply is still on its way.
func (c *conns) use(ctx context.Context, patience time.Duration, answered *atomic.Bool, f func(*pgx.Conn) error) (err error) {
	conn, err := c.acquire(ctx)
	if err != nil {
		return err
	}
	var settled atomic.Bool // By the end of f or by the verdict, whichever is first.
	began, socket, pid := time.Now(), conn.Conn().PgConn().Conn(), conn.Conn().PgConn().PID()
	watch := time.AfterFunc(silence, func() {
		for ; !settled.Load() && !answered.Load(); time.Sleep(slowCall) {
			dead := patience > 0 && time.Since(began) >= patience || patience == 0 && c.isAbandoned(pid)
			if dead && !answered.Load() && !settled.Swap(true) {
				if !c.pooled {
					c.reset()
				}
				socket.Close()
			}
		}
	})
	defer func() {
		if watch.Stop(); !settled.Swap(true) {
			conn.Release()
			return
		}
		conn.Hijack().Close(ctx)
		if err != nil {
			err = fmt.Errorf("%w: %w", errDeadConn, err)
		}
	}()
	return f(conn.Conn())
}

// isAbandoned asks the server whether a session is gone or has nothing to do, although a call is
// waiting for it. A call that is merely slow is left alone: interrupting a write makes its outcome
// unknown. A session that is idle in a transaction ends after Config.IdleTxTimeout.
func (c *conns) isAbandoned(pid uint32) (abandoned bool) {
	const sql = `SELECT NOT pg_is_in_recovery() AND NOT EXISTS (SELECT FROM pg_stat_activity
		WHERE pid = $1::bigint AND (state = 'idle' AND state_change < clock_timestamp() - interval '0.75 s') IS NOT TRUE)`
	ctx, cancel := context.WithTimeout(context.Background(), silence)
	defer cancel()
	conn, err := c.extra(&c.checks, 1).Acquire(ctx)
	if err != nil {
		return false
	}
	if conn.QueryRow(ctx, sql, pgx.QueryExecModeExec, int64(pid)).Scan(&abandoned) != nil {
		conn.Hijack().Close(ctx)
	}
	conn.Release()
	return abandoned
}
