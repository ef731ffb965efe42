package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends/durable"
)

var _ durable.KeyRegistrar = engine{}

// RegisterKey blocks the creation of logs only if the view is new. lockViews keeps a Drop from
// beginning before the mark is visible to it.
func (e engine) RegisterKey(ctx context.Context, key, view string) error {
	known := false
	mark := statement{e.sql.makeOneMark, []any{e.kind, key, view}, func(rows pgx.Rows) error { return rows.Scan(&known) }}
	err := e.checkWrite(key, 0, []string{view})
	for err == nil && !known {
		if err = e.transact(ctx, statement{sql: e.sql.lockViews}, mark); err == nil && !known {
			err = e.addView(ctx, view)
		}
	}
	return classed(ctx, err)
}

func (e engine) Registering(ctx context.Context, view string) (unfinished bool, err error) {
	if err = e.check(view); err == nil {
		_, err = e.query(ctx, statement{e.sql.registering, []any{e.kind, view}, func(rows pgx.Rows) error { return rows.Scan(&unfinished) }})
	}
	return unfinished, classed(ctx, err)
}

// addView makes a view known, at a moment when no log is being created.
func (e engine) addView(ctx context.Context, view string) error {
	return committed(e.transact(ctx, statement{sql: e.sql.lockOutLogs}, statement{sql: e.sql.register, args: []any{e.kind, view}}))
}
