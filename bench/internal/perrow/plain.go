package perrow

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// baselines has the contenders that book an entry on PostgreSQL with plain SQL.
var baselines = map[string]func(*pgxpool.Pool) func(context.Context, entry) error{
	transaction:  bookInTransaction,
	oneStatement: bookInStatement,
}

// The statements of the baselines. The primary key would reject a duplicate.
const (
	updateAccount = `UPDATE account SET entries = entries + 1, cents = cents + $1 WHERE id = $2 RETURNING entries`
	insertLine    = `INSERT INTO line VALUES ($1, $2, $3, $4)`
)

const largePool = 16

// baselinePools returns the pools to try in a process with so many callers. A large pool hides round trips and flushes, and
// a small one keeps callers from competing for a row's lock.
func baselinePools(callers int) map[string][]int {
	sizes := slices.Compact([]int{min(replicaPool, callers), min(largePool, callers)})
	return map[string][]int{transaction: sizes, oneStatement: sizes}
}

// bookInTransaction books an entry in four round trips.
func bookInTransaction(pool *pgxpool.Pool) func(context.Context, entry) error {
	return func(ctx context.Context, e entry) error {
		return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
			var n int
			if err := tx.QueryRow(ctx, updateAccount, e.Cents, e.Account).Scan(&n); err != nil {
				return err
			}
			_, err := tx.Exec(ctx, insertLine, e.Account, e.ID, n, e.Cents)
			return err
		})
	}
}

// bookInStatement does the work of the transaction in one round trip.
func bookInStatement(pool *pgxpool.Pool) func(context.Context, entry) error {
	const updateAndInsert = `WITH updated AS (` + updateAccount + `) INSERT INTO line SELECT $2, $3, entries, $1 FROM updated`

	return func(ctx context.Context, e entry) error {
		_, err := pool.Exec(ctx, updateAndInsert, e.Cents, e.Account, e.ID)
		return err
	}
}
