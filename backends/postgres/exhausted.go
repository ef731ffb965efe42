package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

// briefWait is how long a wait for a full pool is normal.
const briefWait = 50 * time.Millisecond

// take is acquireGently for at most wait. before is the state of the application's pool. If that is
// full and the call is slow or fails, the pool counts as exhausted until a second after the wait: the
// application releases its connections as soon as its own calls time out, before their errors are made.
func (c *conns) take(ctx context.Context, pool *pgxpool.Pool, before *pgxpool.Stat, wait time.Duration) (*pgxpool.Conn, error) {
	if before.AcquiredConns() < before.MaxConns() {
		return c.acquireGently(ctx, pool)
	}
	note := func() { c.exhausted.Store(time.Now().Add(wait + time.Second).UnixNano()) }
	defer time.AfterFunc(briefWait, note).Stop()
	conn, err := c.acquireGently(ctx, pool)
	if err != nil {
		note()
	}
	return conn, err
}

// Congestion implements durable.CongestionReporter.
func (e engine) Congestion() error {
	if time.Now().UnixNano() >= e.conns.exhausted.Load() {
		return nil
	}
	return fmt.Errorf("postgres: the connection pool is exhausted (MaxConns is %d): if callers hold its connections while they wait, give goferry a pool of its own",
		e.pool.Stat().MaxConns())
}
