package owntable

import (
	"context"
	"time"

	"github.com/goferry/goferry/backends"
)

// Withdrawn returns the cents that each account has withdrawn since a time. It omits the lines that still wait in their
// records, which [Table.Lag] shows. Run long reports on another pool, so that they take no connection from the commits.
func (t *Table) Withdrawn(ctx context.Context, since time.Time) (map[string]int64, error) {
	const sql = `SELECT account, -sum(cents) FROM line WHERE booked_at >= $1 AND cents < 0 GROUP BY account`

	var account string
	var cents int64
	withdrawn := map[string]int64{}
	err := t.query(ctx, sql, []any{since}, []any{&account, &cents}, func() { withdrawn[account] = cents })
	return withdrawn, err
}

// Lag returns how many accounts have waiting lines, and the longest time for which one has had them without a break.
// Give it to projected.Health.
func (t *Table) Lag(ctx context.Context) (backends.Lag, error) {
	const sql = `SELECT count(*), greatest(now() - min(pending_since), '0') FROM account WHERE pending_since IS NOT NULL`

	var lag backends.Lag
	err := t.query(ctx, sql, nil, []any{&lag.Pending, &lag.Age}, nil)
	return lag, err
}
