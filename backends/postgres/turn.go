package postgres

import (
	"context"
	"time"

	"github.com/goferry/goferry/backends/durable"
)

var _ durable.TurnEngine = engine{}

// turnLock is the advisory lock of op.kind and op.key, and contended whether a session holds or
// awaits it. Keys whose hashes collide merely share a queue. A read checks only 64 keys, its share
// of the server's lock table by default; the others join their queue after a conflict.
const (
	turnLock  = `hashtextextended('SCHEMA' || op.kind || '/' || op.key, 0)`
	contended = `CASE WHEN n <= 64 THEN NOT pg_try_advisory_xact_lock_shared(` + turnLock + `) ELSE false END`
)

// TakeTurn holds an advisory lock, which the server grants in order of arrival. It belongs to a
// transaction, so it works through a pooler and the server takes it from a frozen process.
func (e engine) TakeTurn(ctx context.Context, key string, wait, hold time.Duration) (release func()) {
	if e.check(key) != nil || !e.slots.acquireTurn() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*wait) // Normally the server ends the wait, which keeps the connection.
	defer cancel()
	conn, err := e.pool.Acquire(ctx)
	if err != nil {
		e.slots.releaseTurn()
		return nil
	}
	release = func() {
		ctx, cancel := context.WithTimeout(context.Background(), hold)
		defer cancel()
		conn.Exec(ctx, "ROLLBACK") // If it fails, the pool closes the connection.
		conn.Release()
		e.slots.releaseTurn()
	}
	timeouts := statement{
		sql:  "SELECT set_config('lock_timeout', $1::bigint::text, true), set_config('idle_in_transaction_session_timeout', $2::bigint::text, true)",
		args: []any{wait.Milliseconds() + 1, 2 * hold.Milliseconds()},
	}
	if send(ctx, conn.Conn(), statement{sql: begin}, timeouts, statement{sql: e.sql.takeTurn, args: []any{e.kind, key}}) != nil {
		release()
		return nil
	}
	return release
}
