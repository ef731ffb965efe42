package perrow

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

// Refusals measures what the entries that a constraint refuses cost the others. The program must call [ServeIfReplica].
var Refusals = suite.Section{
	Name: "refusals", Rounds: 5, Window: load.Window{Warm: 300 * time.Millisecond, Measure: 2 * time.Second},
	Summary: summarizeReplicas, Page: report.Readme,
	Suites: []suite.Suite{
		replicaSuite("postgres-1ms", "PostgreSQL at 1 ms", checkingHost(time.Millisecond), refusing(0.1), refusing(1), refusing(10)),
	},
}

const (
	addCheck = `ALTER TABLE entry ADD CONSTRAINT positive CHECK (cents > 0)`

	// createTyped makes the baseline's table with that constraint under another name, because goferry has a table entry too.
	// Without the old row, OpenTable would warn that there are states but no rows.
	createTyped = `CREATE TABLE line (account text, id text, n bigint, cents bigint CONSTRAINT positive CHECK (cents > 0), PRIMARY KEY (account, id));
INSERT INTO line VALUES ('old', 'old', 0, 1)`

	// countTyped is countOutbox for rows in that table.
	countTyped = `SELECT (SELECT count(*) FROM line WHERE account <> 'old'), sum((convert_from(body, 'UTF8')::json #>> '{state,entries}')::int)
FROM record WHERE kind = 'accounts'`
)

func refusing(percent float64) replicaLoad {
	return replicaLoad{name: fmt.Sprint(percent, " % refused"), callers: 64, keys: 20, badShare: percent / 100, deployments: []deployment{
		{name: transaction, contender: transaction, processes: 3},
		{name: openTable, contender: sharedKeys, processes: 3},
	}}
}

// checkingHost is a [postgresHost] whose databases are Checked.
func checkingHost(delay time.Duration) startHost {
	return func(ctx context.Context, dir string) (host, error) {
		h, err := postgresHost(delay)(ctx, dir)
		h.database.Checked = true
		return h, err
	}
}

// accountsOf returns the engine of an outbox on d.
func (d database) accountsOf(ctx context.Context, db *postgres.DB) (durable.Engine, error) {
	if !d.Checked {
		return db.Kind("accounts"), nil
	}
	return postgres.OpenTable[receipt](ctx, db, "accounts", postgres.Table{Name: "line", Key: "account", ID: "id"})
}

// submitBad submits an entry that violates addCheck, and reports whether that constraint has refused it.
func submitBad(ctx context.Context, l ledger, account string) (refused bool) {
	bad := newEntry(account)
	bad.Cents = -1

	pgErr, ok := errors.AsType[*pgconn.PgError](l.book(ctx, bad))
	return ok && pgErr.ConstraintName == "positive"
}
