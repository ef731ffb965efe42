package postgres

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	// slowCall is how long a call may wait before others stop waiting for it.
	slowCall = 250 * time.Millisecond
	// silence is how long a call may go without a reply before its connection is suspected.
	silence = time.Second
	// pingLimit is how long a ping or a hook of the pool may take. pgx does not say which connection it is
	// pinging, so the server cannot be asked about it.
	pingLimit = 10 * time.Second
	// stallTime is how long spare connections are used after the pool has stalled.
	stallTime = 15 * time.Second
	// probeEvery is how often stalls cause a probe of the idle connections. On a slow link every ping stalls.
	probeEvery = 5 * time.Second
	maxSpares  = 4
)

// conns hands out connections, and gets past those that drop packets, as after a failover.
//
// The pool is the application's, so conns never resets it, and a slow reply closes no connection. A sign
// of trouble only makes it probe the idle connections, each of which is then judged by itself.
type conns struct {
	pool    *pgxpool.Pool
	pooled  bool          // A pooler hides which session of the server a connection has.
	hooked  bool          // The pool runs a function of the application before it provides a connection.
	timeout time.Duration // Config.Timeout

	stalled   atomic.Int64 // When the pool last failed to provide a connection in time, in Unix nanoseconds.
	probed    atomic.Int64 // When that last caused a probe, in Unix nanoseconds.
	exhausted atomic.Int64 // Until when the pool counts as exhausted, in Unix nanoseconds.

	mu             sync.Mutex
	spawned        int           // guarded by mu; the goroutines of spawn that are running
	spawnEnded     sync.Cond     // Signals a decrease of spawned.
	spares, checks *pgxpool.Pool // guarded by mu; made on first use
	closed         bool          // guarded by mu
}

func newConns(pool *pgxpool.Pool, pooled bool, timeout time.Duration) *conns {
	config := pool.Config()
	//lint:ignore SA1019 Applications still set BeforeAcquire.
	hooked := config.PrepareConn != nil || config.BeforeAcquire != nil

	c := &conns{pool: pool, pooled: pooled, hooked: hooked, timeout: timeout}
	c.spawnEnded.L = &c.mu
	return c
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
		config.ConnConfig.ConnectTimeout = cmp.Or(config.ConnConfig.ConnectTimeout, stallTime)
		*pool, _ = pgxpool.NewWithConfig(context.Background(), config) // It fails only for a size below 1.
	}
	if *pool == nil {
		return c.pool
	}
	return *pool
}

// spawn runs f in a goroutine that close waits for. A WaitGroup would not allow a call concurrently with close.
func (c *conns) spawn(f func()) {
	c.mu.Lock()
	c.spawned++
	c.mu.Unlock()

	go func() {
		f()

		c.mu.Lock()
		c.spawned--
		c.mu.Unlock()
		c.spawnEnded.Broadcast()
	}()
}

// close waits for the probes instead of cancelling them, which would close their connections.
func (c *conns) close() {
	c.mu.Lock()
	for c.spawned > 0 {
		c.spawnEnded.Wait()
	}
	extra := []*pgxpool.Pool{c.spares, c.checks}
	c.spares, c.checks, c.closed = nil, nil, true
	c.mu.Unlock()
	for _, pool := range extra {
		if pool != nil {
			pool.Close()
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
		timedOut := limited.Err() != nil
		cancel()
		if err == nil {
			return conn, nil
		}
		if ctx.Err() != nil || !timedOut {
			return nil, &notSentError{err}
		}

		c.noteStall(before)
	}
}

// noteStall records that the pool has provided no connection in time. If it had an idle one, then that
// was being pinged, and the other idle ones may be dead too.
func (c *conns) noteStall(before *pgxpool.Stat) {
	now := time.Now().UnixNano()
	c.stalled.Store(now)

	last := c.probed.Load()
	due := before.IdleConns() > 0 && time.Duration(now-last) >= probeEvery
	if due && c.probed.CompareAndSwap(last, now) {
		c.probeIdle(isAlive)
	}
}

// acquireGently is pool.Acquire, except that the end of ctx does not interrupt the pool's work on a
// connection, because pgx would close that. ctx must have a deadline, and the work gets pingLimit more.
func (c *conns) acquireGently(ctx context.Context, pool *pgxpool.Pool) (*pgxpool.Conn, error) {
	deadline, _ := ctx.Deadline()
	deadline = deadline.Add(pingLimit)
	if !c.hooked {
		// pgx finishes a ping in the background if ctx is cancelled, so only the deadline has to move.
		return pool.Acquire(laterDeadline{ctx, deadline})
	}

	// A hook runs in the goroutine of Acquire, and with its context.
	var conn *pgxpool.Conn
	result := make(chan error)
	c.spawn(func() {
		detached, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
		defer cancel()

		var err error
		conn, err = pool.Acquire(detached)
		select {
		case result <- err:
		case <-ctx.Done():
			if err == nil {
				conn.Release()
			}
		}
	})

	select {
	case err := <-result:
		return conn, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// laterDeadline is a context that ends with its parent, but reports a later deadline.
type laterDeadline struct {
	context.Context
	deadline time.Time
}

func (l laterDeadline) Deadline() (time.Time, bool) { return l.deadline, true }
