package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

var errDeadConn = errors.New("the connection stopped responding")

// checkLimit is how long the server may take to answer a question about another connection.
const checkLimit = 3 * time.Second

// use runs f with a connection, and closes that if it is dead. The error is then errDeadConn. If patience is
// zero, the server decides that. Otherwise f must have been silent for so long: see isDead. After answered
// is set, f is left alone: the server may be idle while a large reply is still on its way.
func (c *conns) use(ctx context.Context, patience time.Duration, answered *atomic.Bool, f func(*pgx.Conn) error) (err error) {
	conn, err := c.acquire(ctx)
	if err != nil {
		return err
	}

	w := c.watch(conn, patience, answered)
	defer func() {
		dead := w.stop()
		readOnly := errors.Is(err, ErrStandby) || isState(err, "25006")
		switch {
		case dead:
			discard(conn)
			c.probeIdle(isAlive)
			if err != nil {
				err = fmt.Errorf("%w: %w", errDeadConn, err)
			}
		case readOnly: // After a failover, only new connections can find the primary.
			c.probeIdle(isWritable)
			c.spawn(func() { c.probe(conn, isWritable) })
		default:
			conn.Release()
		}
	}()
	return f(conn.Conn())
}

// discard closes conn and frees its place at once. The pool would keep that for 15 s if conn is dead.
func discard(conn *pgxpool.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), silence)
	defer cancel()
	conn.Hijack().Close(ctx)
}

// probeQuery is a query that returns whether to keep its connection.
type probeQuery string

const (
	isAlive    probeQuery = `SELECT true`
	isWritable probeQuery = `SELECT current_setting('transaction_read_only') = 'off'` // It is always on on a standby.
)

// probeIdle takes the idle connections, so that no call gets one before it has passed a probe.
func (c *conns) probeIdle(query probeQuery) {
	c.mu.Lock()
	spares := c.spares
	c.mu.Unlock()

	idle := c.takeIdle(c.pool)
	if spares != nil {
		idle = append(idle, c.takeIdle(spares)...)
	}
	for _, conn := range idle {
		c.spawn(func() { c.probe(conn, query) })
	}
}

// takeIdle acquires the idle connections of pool.
func (c *conns) takeIdle(pool *pgxpool.Pool) []*pgxpool.Conn {
	if !c.hooked {
		return pool.AcquireAllIdle(context.Background())
	}

	// AcquireAllIdle would hold all connections while it runs the hook for one after another.
	ctx, cancel := context.WithTimeout(context.Background(), silence)
	defer cancel()
	idle := make([]*pgxpool.Conn, pool.Stat().IdleConns())
	var all sync.WaitGroup
	for i := range idle {
		all.Go(func() { idle[i], _ = c.acquireGently(ctx, pool) })
	}
	all.Wait()
	return slices.DeleteFunc(idle, func(conn *pgxpool.Conn) bool { return conn == nil })
}

// probe closes conn if it is dead or query returns false, and releases it otherwise.
func (c *conns) probe(conn *pgxpool.Conn, query probeQuery) {
	ctx, cancel := context.WithTimeout(context.Background(), max(pingLimit, c.timeout))
	defer cancel()

	var patience time.Duration
	if c.pooled {
		patience = silence
	}
	w := c.watch(conn, patience, new(atomic.Bool))
	keep := true
	_ = conn.QueryRow(ctx, string(query), pgx.QueryExecModeExec).Scan(&keep) // After a fatal error, pgx closes conn.
	dead := w.stop()

	if dead || conn.Conn().IsClosed() || !keep {
		discard(conn)
		return
	}
	conn.Release()
}

// watcher closes the socket of a call whose connection is dead, which ends the call.
type watcher struct {
	began    time.Time
	patience time.Duration
	pid      uint32
	timer    *time.Timer
	answered *atomic.Bool
	settled  atomic.Bool // By the end of the call or by the verdict, whichever is first.
}

// watch begins to watch a call on conn. The parameters are those of use.
func (c *conns) watch(conn *pgxpool.Conn, patience time.Duration, answered *atomic.Bool) *watcher {
	socket := conn.Conn().PgConn().Conn()
	w := &watcher{began: time.Now(), patience: patience, pid: conn.Conn().PgConn().PID(), answered: answered}
	w.timer = time.AfterFunc(silence, func() {
		for ; w.isSilent(); time.Sleep(slowCall) {
			dead := c.isDead(w) && w.isSilent()
			if dead && w.settled.CompareAndSwap(false, true) {
				socket.Close()
			}
		}
	})
	return w
}

func (w *watcher) isSilent() bool { return !w.settled.Load() && !w.answered.Load() }

// stop ends the watch, and reports whether it has closed the socket.
func (w *watcher) stop() (dead bool) {
	w.timer.Stop()
	return w.settled.Swap(true)
}

// isDead judges the connection of a silent call. Where the server cannot be asked about its session, the
// time decides. Below Config.Timeout it does so only once a later request on another connection has
// overtaken the call, which rules out that the link or the whole server is slow.
func (c *conns) isDead(w *watcher) bool {
	switch {
	case w.patience == 0:
		return c.isAbandoned(w)
	case time.Since(w.began) < w.patience:
		return false
	case time.Since(w.began) >= c.timeout:
		return true
	default:
		return c.ask(w, func(ctx context.Context, conn *pgxpool.Conn) error { return conn.Ping(ctx) })
	}
}

// isAbandoned asks the server whether a session is gone or has nothing to do, although a call is
// waiting for it. A call that is merely slow is left alone: interrupting a write makes its outcome
// unknown. A session that is idle in a transaction ends after Config.IdleTxTimeout.
func (c *conns) isAbandoned(w *watcher) bool {
	const sql = `SELECT pg_is_in_recovery(), count(*) = 0,
		coalesce(max(extract(epoch FROM clock_timestamp() - state_change)) FILTER (WHERE state = 'idle'), 0)::float8
		FROM pg_stat_activity WHERE pid = $1::bigint`
	var standby, gone bool
	var idleSeconds float64
	var roundTrip time.Duration
	replied := c.ask(w, func(ctx context.Context, conn *pgxpool.Conn) error {
		sent := time.Now()
		err := conn.QueryRow(ctx, sql, pgx.QueryExecModeExec, int64(w.pid)).Scan(&standby, &gone, &idleSeconds)
		roundTrip = time.Since(sent)
		return err
	})

	// Between two requests of one call, a session that works is idle for a round trip.
	longestPause := roundTrip + 3*slowCall
	return replied && !standby && (gone || idleSeconds > longestPause.Seconds())
}

// ask runs question on the DB's own connection, unless the call of w has ended, and reports whether it did.
func (c *conns) ask(w *watcher, question func(context.Context, *pgxpool.Conn) error) (replied bool) {
	waiting, cancel := context.WithTimeout(context.Background(), pingLimit)
	defer cancel()
	conn, err := c.extra(&c.checks, 1).Acquire(waiting)
	if err != nil {
		return false
	}
	defer conn.Release()
	if !w.isSilent() {
		return false
	}

	ctx, cancel := context.WithTimeout(context.Background(), checkLimit)
	defer cancel()
	if question(ctx, conn) != nil {
		discard(conn)
		return false
	}
	return true
}
