package postgres

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	// slowCall is how long a database call may take before it counts as slow. The share.Group that has made the call
	// then lets another one begin.
	slowCall = 250 * time.Millisecond
	// silenceLimit is how long a database call may go without a reply before a watcher checks whether its connection is
	// dead.
	silenceLimit = time.Second
	// pingLimit is how long the pool's ping, or a hook such as PrepareConn, may take. It is a fixed limit because pgx
	// does not say which connection it is pinging, so the server cannot be asked whether that connection is dead.
	pingLimit = 10 * time.Second
	// spareTime is how long spare connections (conns.spares) are used after the pool has stalled, that is, has provided
	// no connection in time.
	spareTime = 15 * time.Second
	// probeInterval is the least time between two probes of the idle connections that are caused by a stalled pool.
	// Without it a slow link would cause constant probes, because there every ping stalls the pool.
	probeInterval = 5 * time.Second
	// maxSpares is the number of spare connections that a DB may open in addition to the pool.
	maxSpares = 4
)

// conns hands out connections, and works around dead ones that silently drop packets, as after a failover.
//
// The pool is the application's, so conns never resets it, and a slow reply closes no connection. After a sign of
// trouble, conns only sends a test query (a probe) on each idle connection, and closes those that fail their own probe.
type conns struct {
	pool    *pgxpool.Pool
	pooled  bool          // A pooler hides which session of the server a connection has.
	hooked  bool          // The pool runs a function of the application before it provides a connection.
	timeout time.Duration // Config.Timeout

	lastStall      atomic.Int64 // When the pool last failed to provide a connection in time, in Unix nanoseconds.
	lastProbe      atomic.Int64 // When a stall last caused a probe, in Unix nanoseconds.
	exhaustedUntil atomic.Int64 // Until when the pool counts as exhausted, in Unix nanoseconds.

	mu         sync.Mutex
	spawned    int           // guarded by mu; how many goroutines of spawn are running
	spawnEnded sync.Cond     // Signals a decrease of spawned.
	spares     *pgxpool.Pool // guarded by mu; the spare connections, or nil until first use
	checks     *pgxpool.Pool // guarded by mu; the connection of ask, or nil until first use
	closed     bool          // guarded by mu
}

func newConns(pool *pgxpool.Pool, pooled bool, timeout time.Duration) *conns {
	config := pool.Config()
	//lint:ignore SA1019 Applications still set BeforeAcquire.
	hooked := config.PrepareConn != nil || config.BeforeAcquire != nil

	c := &conns{pool: pool, pooled: pooled, hooked: hooked, timeout: timeout}
	c.spawnEnded.L = &c.mu
	return c
}

// ownPool returns *pool, which is c.spares or c.checks, and creates it on first use. These pools close a connection
// that has been idle for a second, so they are empty unless there has just been trouble. After close, ownPool returns
// the application's pool.
func (c *conns) ownPool(pool **pgxpool.Pool, size int32) *pgxpool.Pool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if *pool == nil && !c.closed {
		config := c.pool.Config()
		config.MaxConns = min(size, config.MaxConns)
		config.MinConns = 0
		config.MinIdleConns = 0
		config.MaxConnIdleTime = time.Second
		config.HealthCheckPeriod = time.Second
		config.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false }
		config.ConnConfig.ConnectTimeout = cmp.Or(config.ConnConfig.ConnectTimeout, spareTime)
		*pool, _ = pgxpool.NewWithConfig(context.Background(), config) // It fails only for a size below 1.
	}

	if *pool == nil {
		return c.pool
	}
	return *pool
}

// spawn runs f in a goroutine that close waits for. It does not use a WaitGroup, which would not allow spawn to be
// called concurrently with close.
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

// close closes the DB's own pools. It waits for running probes, because cancelling them would close their connections.
func (c *conns) close() {
	c.mu.Lock()
	for c.spawned > 0 {
		c.spawnEnded.Wait()
	}
	ownPools := []*pgxpool.Pool{c.spares, c.checks}
	c.spares = nil
	c.checks = nil
	c.closed = true
	c.mu.Unlock()

	for _, pool := range ownPools {
		if pool != nil {
			pool.Close()
		}
	}
}

// acquire returns a connection. Each attempt has a time limit, so that a pool that stalls is noticed, and the next
// attempt can take a spare connection.
func (c *conns) acquire(ctx context.Context) (*pgxpool.Conn, error) {
	for wait := 2 * slowCall; ; wait *= 2 {
		pool := c.pool
		before := c.pool.Stat()
		if c.needsSpare(before) {
			pool = c.ownPool(&c.spares, maxSpares)
		}

		limited, cancel := context.WithTimeout(ctx, wait)
		conn, err := c.acquireNotingExhaustion(limited, pool, before, wait)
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

// needsSpare reports whether the application's pool is full and has recently provided no connection in time. All its
// connections may then be hanging in the pool's own pings, so that only a spare connection can reach the server.
func (c *conns) needsSpare(stat *pgxpool.Stat) bool {
	full := stat.IdleConns() == 0 && stat.TotalConns() >= stat.MaxConns()
	return full && time.Since(time.Unix(0, c.lastStall.Load())) < spareTime
}

// noteStall records that the pool has provided no connection in time. The parameter before is the pool's state before
// that attempt. If the pool had an idle connection then, the attempt must have hung in the ping of that connection. The
// other idle connections may be dead too, so noteStall probes them.
func (c *conns) noteStall(before *pgxpool.Stat) {
	now := time.Now().UnixNano()
	c.lastStall.Store(now)

	last := c.lastProbe.Load()
	due := before.IdleConns() > 0 && time.Duration(now-last) >= probeInterval
	if !due {
		return
	}
	if won := c.lastProbe.CompareAndSwap(last, now); won {
		c.probeIdle(isAlive)
	}
}

// acquireUninterrupted takes a connection from pool. When ctx ends it stops waiting, but does not interrupt the pool's
// ping or hook, because pgx would close that connection. ctx must have a deadline. The ping or hook may run until
// pingLimit after that deadline.
func (c *conns) acquireUninterrupted(ctx context.Context, pool *pgxpool.Pool) (*pgxpool.Conn, error) {
	deadline, _ := ctx.Deadline()
	deadline = deadline.Add(pingLimit)
	if !c.hooked {
		// If ctx ends, pgx lets a ping continue in the background until the deadline that ctx reports. So it is enough
		// to report a later one.
		return pool.Acquire(laterDeadline{ctx, deadline})
	}

	// A hook runs in the goroutine of Acquire, and with its context, so both must be separate from the caller's.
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

// briefWait is how long a wait for a full pool is normal.
const briefWait = 50 * time.Millisecond

// acquireNotingExhaustion takes a connection from pool. ctx must end within the duration wait. The parameter before is
// the state of the application's pool before this attempt.
//
// If the application's pool is full, and acquiring takes longer than briefWait or fails, Congestion reports the pool as
// exhausted for the duration wait plus one second. That report must outlast the wait: when the application's own
// requests time out, it releases their connections at once, so the pool may be free again by the time that Congestion
// is asked to explain their errors.
func (c *conns) acquireNotingExhaustion(
	ctx context.Context, pool *pgxpool.Pool, before *pgxpool.Stat, wait time.Duration,
) (*pgxpool.Conn, error) {
	if before.AcquiredConns() < before.MaxConns() {
		return c.acquireUninterrupted(ctx, pool)
	}

	noteExhausted := func() { c.exhaustedUntil.Store(time.Now().Add(wait + time.Second).UnixNano()) }
	slow := time.AfterFunc(briefWait, noteExhausted)
	defer slow.Stop()

	conn, err := c.acquireUninterrupted(ctx, pool)
	if err != nil {
		noteExhausted()
	}
	return conn, err
}

// Congestion implements durable.CongestionReporter.
func (e engine) Congestion() error {
	if time.Now().UnixNano() >= e.conns.exhaustedUntil.Load() {
		return nil
	}
	return fmt.Errorf("postgres: the connection pool is exhausted (MaxConns is %d): if callers hold its connections while they wait, give goferry a pool of its own",
		e.pool.Stat().MaxConns())
}
