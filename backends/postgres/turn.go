package postgres

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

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

// takeSeat returns a row if it has locked one of the seats that all processes share. Behind a pooler,
// each turn that is held or awaited takes one, because it occupies a connection that a holder may need
// for its commit. The seats are half of PgBouncer's default pool.
const takeSeat = `SELECT FROM generate_series(1, 10) AS seat WHERE pg_try_advisory_xact_lock(hashtext('goferry turns'), seat) LIMIT 1`

// reserveTurn takes a free slot of views. Turns get at most half of them, because their holders need
// another one to commit.
func (d *DB) reserveTurn() (release func()) {
	if d.turns.Add(1) <= int64(d.config.MaxViewConns/2) {
		if free := d.slots.Reserve(); free != nil {
			return func() { free(); d.turns.Add(-1) }
		}
	}
	d.turns.Add(-1)
	return nil
}

// TakeTurn holds an advisory lock, which the server grants in order of arrival. It belongs to a
// transaction, so it works through a pooler and the server takes it from a frozen process.
func (e engine) TakeTurn(ctx context.Context, key string, wait, hold time.Duration) (release func()) {
	if e.check(key) != nil {
		return nil
	}
	free := e.reserveTurn()
	if free == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*wait) // Normally the server ends the wait, which keeps the connection.
	defer cancel()
	conn, err := e.conns.acquire(ctx)
	if err != nil {
		free()
		return nil
	}
	release = func() {
		ctx, cancel := context.WithTimeout(context.Background(), hold)
		defer cancel()
		conn.Exec(ctx, "ROLLBACK") // If it fails, the pool closes the connection.
		conn.Release()
		free()
	}
	timeouts := statement{
		sql:  "SELECT set_config('lock_timeout', $1::bigint::text, true), set_config('idle_in_transaction_session_timeout', $2::bigint::text, true)",
		args: []any{wait.Milliseconds() + 1, 2 * hold.Milliseconds()},
	}
	take, seated := []statement{{sql: begin}, timeouts}, !e.conns.pooled
	if !seated {
		err = send(ctx, conn.Conn(), append(take, statement{sql: takeSeat, each: func(pgx.Rows) error { seated = true; return nil }})...)
		take = nil
	}
	if err != nil || !seated || send(ctx, conn.Conn(), append(take, statement{sql: e.sql.takeTurn, args: []any{e.kind, key}})...) != nil {
		release()
		return nil
	}
	return release
}
