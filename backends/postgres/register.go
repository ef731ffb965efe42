package postgres

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends/durable"
)

var _ durable.KeyRegistrar = engine{}

// makeOneMark is makeMarks for one log: kind, key, view. It returns a row if the view is known. The
// log is locked so that a concurrent deletion cannot leave the mark behind.
const makeOneMark = `
WITH view AS MATERIALIZED (
	SELECT id FROM SCHEMA.log_view WHERE kind = $1::text AND name = $3::text
), held AS MATERIALIZED (
	SELECT id, first FROM SCHEMA.log WHERE kind = $1::text AND key = $2::text FOR SHARE
), made AS (
	INSERT INTO SCHEMA.mark (log, view, fence, first, shown, behind)
	SELECT held.id, view.id, nextval('SCHEMA.fence'), first, first, true FROM held, view ON CONFLICT (log, view) DO NOTHING
)
SELECT true FROM view`

// selectRegistering takes kind and view.
const selectRegistering = `SELECT EXISTS (SELECT FROM SCHEMA.log_view WHERE kind = $1::text AND name = $2::text AND next IS NOT NULL)`

// RegisterKey blocks the creation of logs only if the view is new. lockViews keeps a Drop from
// beginning before the mark is visible to it.
func (e engine) RegisterKey(ctx context.Context, key, view string) error {
	known := false
	mark := statement{e.inSchema(makeOneMark), []any{e.kind, key, view}, func(rows pgx.Rows) error { return rows.Scan(&known) }}
	err := e.checkWrite(key, 0, []string{view})
	for err == nil && !known {
		if err = e.transact(ctx, statement{sql: e.sql.lockViews}, mark); err == nil && !known {
			err = e.transact(ctx, statement{sql: e.sql.lockOutLogs}, statement{sql: e.sql.register, args: []any{e.kind, view}})
		}
	}
	return classed(ctx, err)
}

func (e engine) Registering(ctx context.Context, view string) (unfinished bool, err error) {
	if err = e.check(view); err == nil {
		err = e.pool.QueryRow(ctx, e.inSchema(selectRegistering), e.kind, view).Scan(&unfinished)
	}
	return unfinished, classed(ctx, err)
}

func (e engine) inSchema(query string) string {
	return strings.ReplaceAll(query, "SCHEMA", quoted(e.config.Schema))
}
