package postgres

import "fmt"

// roundQueries has the statements that take the [turnLock] of each key of a round. Their arguments are the kinds and the keys,
// and their first column has the numbers of the keys that they have locked.
type roundQueries struct{ tryLocks, awaitLocks string }

func newRoundQueries(schema string) roundQueries {
	const ops = `unnest($1::text[], $2::text[]) WITH ORDINALITY AS op (kind, key, n)`

	r := placeholdersOf(schema)
	return roundQueries{
		tryLocks: r.Replace(`
SELECT n, NULL FROM ` + ops + ` WHERE pg_try_advisory_xact_lock(` + turnLock + `)`),

		// All sessions lock in one order, so they cannot deadlock. It is that of the hashes, because those may collide.
		awaitLocks: r.Replace(`
SELECT n, pg_advisory_xact_lock(hash) IS NULL
FROM (SELECT n, ` + turnLock + ` AS hash FROM ` + ops + ` ORDER BY hash OFFSET 0) AS sorted`),
	}
}

var (
	// beginRound has the columns of beginRead, and two more. If the process freezes, the server ends its round.
	beginRound = fmt.Sprintf("%s, set_config('lock_timeout', '%d', true), set_config('idle_in_transaction_session_timeout', '%d', true)",
		beginRead, turnLimit.Milliseconds(), 2*turnLimit.Milliseconds())

	// beforeWrites ends the first round trip, so that its limit also applies while pgx prepares the writes.
	beforeWrites = fmt.Sprintf("SET LOCAL lock_timeout = %d", briefLockTimeout.Milliseconds())
)
