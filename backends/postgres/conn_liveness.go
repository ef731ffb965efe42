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

// askServer is a special value for the parameter deadAfter of conns.use. It means that the server is asked whether a
// silent connection is dead, instead of judging by the length of the silence.
const askServer time.Duration = 0

// use runs f with a connection. If the connection turns out to be dead, use closes it, which makes f fail, and wraps
// the error of f in errDeadConn.
//
// deadAfter is how long f must have waited for a reply before the connection can count as dead, or else askServer: see
// isDead. f may set the flag answered when the reply begins to arrive. From then on f is not interrupted, because the
// server's session may be idle while a large reply is still on its way.
func (c *conns) use(
	ctx context.Context, deadAfter time.Duration, answered *atomic.Bool, f func(*pgx.Conn) error,
) (err error) {
	conn, err := c.acquire(ctx)
	if err != nil {
		return err
	}

	w := c.watch(conn, deadAfter, answered)
	data := conn.Conn().PgConn().CustomData()
	data[watcherKey] = w

	defer func() {
		delete(data, watcherKey)
		dead := w.stop()
		switch {
		case dead:
			discard(conn)
			c.probeIdle(isAlive)
			if err != nil {
				err = fmt.Errorf("%w: %w", errDeadConn, err)
			}
		case isReadOnly(err): // After a failover, only new connections can find the primary.
			c.probeIdle(isWritable)
			c.spawn(func() { c.probe(conn, isWritable) })
		default:
			conn.Release()
		}
	}()
	return f(conn.Conn())
}

// discard closes conn and removes it from its pool at once. Otherwise a dead connection would count against the
// pool's size for another 15 s.
func discard(conn *pgxpool.Conn) {
	ctx, cancel := context.WithTimeout(context.Background(), silenceLimit)
	defer cancel()

	conn.Hijack().Close(ctx)
}

// probeQuery is a query that returns whether to keep its connection.
type probeQuery string

const (
	isAlive    probeQuery = `SELECT true`
	isWritable probeQuery = `SELECT current_setting('transaction_read_only') = 'off'` // It is always on on a standby.
)

// probeIdle runs query on each idle connection, in the background. It acquires them all first, so that nobody else gets
// a connection before it has passed its probe.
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
	ctx, cancel := context.WithTimeout(context.Background(), silenceLimit)
	defer cancel()

	idle := make([]*pgxpool.Conn, pool.Stat().IdleConns())
	var all sync.WaitGroup
	for i := range idle {
		all.Go(func() { idle[i], _ = c.acquireUninterrupted(ctx, pool) })
	}
	all.Wait()

	return slices.DeleteFunc(idle, func(conn *pgxpool.Conn) bool { return conn == nil })
}

// probe closes conn if it is dead or query returns false, and releases it otherwise.
func (c *conns) probe(conn *pgxpool.Conn, query probeQuery) {
	ctx, cancel := context.WithTimeout(context.Background(), max(pingLimit, c.timeout))
	defer cancel()

	deadAfter := askServer
	if c.pooled {
		deadAfter = silenceLimit
	}

	w := c.watch(conn, deadAfter, new(atomic.Bool))
	keep := true
	_ = conn.QueryRow(ctx, string(query), pgx.QueryExecModeExec).Scan(&keep) // After a fatal error, pgx closes conn.
	dead := w.stop()

	if dead || conn.Conn().IsClosed() || !keep {
		discard(conn)
		return
	}
	conn.Release()
}

// watcherKey is the key of a connection's CustomData under which conns.use keeps the watcher of the running call.
const watcherKey = "goferry.watcher"

// watcher watches one database call. If the call's connection is dead, it closes the socket, which ends the call.
type watcher struct {
	began     time.Time
	deadAfter time.Duration // See conns.use.
	timeout   time.Duration // Config.Timeout
	pid       uint32        // The process ID of the connection's session.
	timer     *time.Timer   // Starts the checks after silenceLimit.
	answered  *atomic.Bool  // The reply has begun to arrive.
	// settled is set when the call ends or the watcher finds it dead. Whichever sets it first decides the outcome.
	settled atomic.Bool
	// idleAllowed is the time.Duration after began during which an idle session is no sign of a dead connection.
	idleAllowed atomic.Int64
}

// watch begins to watch a call on conn. conns.use explains deadAfter and answered.
func (c *conns) watch(conn *pgxpool.Conn, deadAfter time.Duration, answered *atomic.Bool) *watcher {
	socket := conn.Conn().PgConn().Conn()
	w := &watcher{began: time.Now(), deadAfter: deadAfter, timeout: c.timeout, pid: conn.Conn().PgConn().PID(), answered: answered}

	w.timer = time.AfterFunc(silenceLimit, func() {
		for w.isSilent() {
			// isDead may take long, and the reply may arrive meanwhile.
			dead := c.isDead(w) && w.isSilent()
			if dead {
				if first := w.settled.CompareAndSwap(false, true); first {
					socket.Close()
				}
			}
			time.Sleep(slowCall)
		}
	})
	return w
}

// isSilent reports whether the call is still waiting for the beginning of its reply.
func (w *watcher) isSilent() bool { return !w.settled.Load() && !w.answered.Load() }

// allowIdle lets the session be idle for d from now. It replaces an earlier allowance.
func (w *watcher) allowIdle(d time.Duration) {
	w.idleAllowed.Store(int64(time.Since(w.began) + min(d, maxTimeout))) // The sum must not overflow.
}

// stop ends the watch, and reports whether it has closed the socket.
func (w *watcher) stop() (dead bool) {
	w.timer.Stop()
	return w.settled.Swap(true)
}

// isDead reports whether the connection of a database call that has had no reply is dead. If possible, it asks the
// server about the connection's session. Otherwise the call must have been silent for w.deadAfter. Unless it has been
// silent for Config.Timeout, the server must also answer a ping on another connection, which rules out that the link or
// the whole server is slow.
func (c *conns) isDead(w *watcher) bool {
	switch {
	case w.deadAfter == askServer:
		return c.isAbandoned(w)
	case time.Since(w.began) < w.deadAfter:
		return false
	case time.Since(w.began) >= c.timeout:
		return true
	default:
		return c.ask(w, func(ctx context.Context, conn *pgxpool.Conn) error { return conn.Ping(ctx) })
	}
}

// isAbandoned asks the server whether the session of w is gone or idle, although a database call is waiting for its
// reply. A call that is merely slow is left alone: interrupting a write makes its outcome unknown. A session that is
// idle in a transaction is left alone too, because the server ends it after Config.IdleTxTimeout.
func (c *conns) isAbandoned(w *watcher) bool {
	const sql = `SELECT pg_is_in_recovery(), count(*) = 0,
		coalesce(max(extract(epoch FROM clock_timestamp() - state_change)) FILTER (WHERE state = 'idle'), 0)::float8
		FROM pg_stat_activity WHERE pid = $1::bigint`
	var standby, gone bool
	var idleSeconds float64
	var sent time.Time
	var roundTrip time.Duration
	replied := c.ask(w, func(ctx context.Context, conn *pgxpool.Conn) error {
		sent = time.Now()
		err := conn.QueryRow(ctx, sql, pgx.QueryExecModeExec, int64(w.pid)).Scan(&standby, &gone, &idleSeconds)
		roundTrip = time.Since(sent)
		return err
	})

	// A database call may send several requests. Between two of them, a healthy session is idle for a round trip.
	longestPause := roundTrip + 3*slowCall
	mayBeIdle := sent.Sub(w.began) < time.Duration(w.idleAllowed.Load())
	idleTooLong := !mayBeIdle && idleSeconds > longestPause.Seconds()
	return replied && !standby && (gone || idleTooLong)
}

// ask runs the function question on the DB's own connection (conns.checks), and reports whether the server has replied.
// It skips the question if the call that w watches has ended or got its reply by the time that connection is free.
func (c *conns) ask(w *watcher, question func(context.Context, *pgxpool.Conn) error) (replied bool) {
	waiting, cancel := context.WithTimeout(context.Background(), pingLimit)
	defer cancel()

	conn, err := c.ownPool(&c.checks, 1).Acquire(waiting)
	if err != nil {
		return false
	}
	defer conn.Release()

	if !w.isSilent() {
		return false
	}

	ctx, cancel := context.WithTimeout(context.Background(), checkLimit)
	defer cancel()

	if err := question(ctx, conn); err != nil {
		discard(conn)
		return false
	}
	return true
}

// largeRequest is the size of the arguments, in bytes, from which a busy client may need a noticeable part of
// silenceLimit to encode a request.
const largeRequest = 4 << 20

// startBatch sends batch, and keeps the call's watcher from counting the encoding of a large one as the server's silence.
//
// The session is idle while pgx encodes, just as if the connection had dropped the request, and pgx does not report when
// it begins to write. So a ping, which is watched as usual, first shows that the connection is alive. The session may then
// be idle until pgx has written the request, or for Config.Timeout. A session that is gone is noticed at any time.
func startBatch(ctx context.Context, conn *pgx.Conn, batch *pgx.Batch) (pgx.BatchResults, error) {
	w, watched := conn.PgConn().CustomData()[watcherKey].(*watcher)
	couldLookDead := watched && w.deadAfter == askServer && conn.PgConn().TxStatus() == txIdle
	if !couldLookDead || argumentBytes(batch) < largeRequest {
		return conn.SendBatch(ctx, batch), nil
	}

	if err := conn.Ping(ctx); err != nil {
		return nil, err
	}

	w.allowIdle(w.timeout)
	results := conn.SendBatch(ctx, batch)
	w.allowIdle(silenceLimit)

	return results, nil
}

// argumentBytes returns the total length of the texts and bodies in batch.
func argumentBytes(batch *pgx.Batch) int {
	total := 0
	for _, query := range batch.QueuedQueries {
		for _, arg := range query.Arguments {
			switch arg := arg.(type) {
			case string:
				total += len(arg)
			case []byte:
				total += len(arg)
			case []string:
				total += totalLength(arg)
			case [][]byte:
				total += totalLength(arg)
			}
		}
	}
	return total
}

func totalLength[T string | []byte](values []T) int {
	total := 0
	for _, value := range values {
		total += len(value)
	}
	return total
}
