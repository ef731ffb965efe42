package postgres

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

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
