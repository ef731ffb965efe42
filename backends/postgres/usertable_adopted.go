package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends/postgres/internal/columns"
)

// This file finds out whether a table is older than its outbox (outbox/DESIGN.md#loading-and-correcting-a-state).

// isAdopted reports whether the kind has a table that had rows before their keys had states.
//
// It looks at a table only while the kind has no state, or if the table may be joining a shared kind. All keys of such a
// table have states or none has, so one row decides. Otherwise the earlier answer stands, and a lock cannot delay a restart.
func (e engine) isAdopted(ctx context.Context, layout *columns.Layout, previous claim, shared bool) (bool, error) {
	if shared && previous.Adopted { // Another table may have been the reason.
		return true, nil
	}

	var hasStates bool
	if _, err := e.query(ctx, statement{"SELECT WHERE " + e.hasRecord("true"), []any{e.kind}, noteRow(&hasStates)}); err != nil {
		return false, err
	}

	sameTable := previous.Table == layout.Name()
	if hasStates && (sameTable || !shared) {
		return previous.Adopted, nil
	}

	var hasOldRow bool
	err := poll(ctx, e.config.LockTimeout, func() (blocked bool, err error) {
		hasStates, hasOldRow, err = e.findOldRow(ctx, layout)
		return isBlocked(err), err
	})
	if isBlocked(err) && sameTable { // A process that had kept running would know no more.
		return previous.Adopted, nil
	}
	return hasOldRow || hasStates && previous.Adopted, err
}

// findOldRow reports whether the kind has a state, and whether the first row of the table has a key without one. Both are from
// one snapshot, because another process may be making the first commit.
func (e engine) findOldRow(ctx context.Context, layout *columns.Layout) (hasStates, hasOldRow bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, e.config.Timeout)
	defer cancel()

	find := statement{
		sql: fmt.Sprintf("SELECT %s, EXISTS (SELECT FROM (%s) AS first (key) WHERE NOT %s)",
			e.hasRecord("true"), layout.SelectAnyKey(), e.hasRecord(`record.key = first.key COLLATE "C"`)),
		args: []any{e.kind},
		each: func(rows pgx.Rows) error { return rows.Scan(&hasStates, &hasOldRow) },
	}

	err = e.withConn(ctx, func(conn *pgx.Conn) error {
		defer rollBackIfOpen(ctx, conn)

		// The lock timeout takes a round trip of its own, so that it applies while pgx prepares the query.
		if err := send(ctx, conn, statement{sql: begin}, pinBriefly); err != nil {
			return err
		}
		return send(ctx, conn, find)
	})
	return hasStates, hasOldRow, err
}

// hasRecord returns an SQL condition: the kind $1 has a record that meets condition.
func (e engine) hasRecord(condition string) string {
	return "EXISTS (SELECT FROM " + quoted(e.config.Schema) + ".record WHERE kind = $1::text AND " + condition + " OFFSET 0)"
}
