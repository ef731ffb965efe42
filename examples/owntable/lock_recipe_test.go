package owntable

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/outbox"
)

// callFunc is the type of a pipeline's Call.
type callFunc = func(context.Context, string, []Posting) ([]outbox.Outcome[Line], error)

// withLock makes processes queue for a key. Use it without CacheBytes, because each holder would find its cache stale.
//
// Give locks a pool of its own, with a connection for each batch in flight. On the table's pool, the holders would take
// the connections that their batches need.
//
// Choose a limit well above the time of a batch, such as one second. The server ends the session of a holder after that
// long. A batch that has no lock after twice that long runs without one, which is safe because the token decides each commit.
func withLock(locks *pgxpool.Pool, limit time.Duration, call callFunc) callFunc {
	const lock = `SELECT pg_advisory_xact_lock(hashtextextended($1, 0)),
		set_config('idle_in_transaction_session_timeout', $2, true)`

	return func(ctx context.Context, key string, batch []Posting) ([]outbox.Outcome[Line], error) {
		wait, cancel := context.WithTimeout(ctx, 2*limit)
		defer cancel()

		tx, err := locks.Begin(wait)
		if err == nil {
			defer tx.Rollback(wait) // If wait has ended, this closes the connection.
			_, _ = tx.Exec(wait, lock, key, fmt.Sprint(limit.Milliseconds()))
		}
		return call(ctx, key, batch) // It is safe without the lock.
	}
}
