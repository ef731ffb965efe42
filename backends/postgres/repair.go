package postgres

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/stable/share"
)

// RepairView runs write while the checkpoint of view is locked. It never locks the log, so it cannot
// deadlock with a commit.
func (e engine) RepairView(ctx context.Context, key, view string, write viewFunc) error {
	if err := e.check(key, view); err != nil {
		return classify(ctx, err)
	}

	target := lockTarget{storeKey: storeKey{e.kind, key}, isLog: true, fence: neverLocked}
	return e.inViewTx(ctx, target, view, share.Backlog, func(conn *pgx.Conn) error {
		held := false
		lock := statement{e.sql.renewMark, []any{e.kind, key, view}, func(rows pgx.Rows) error { return rows.Scan(&held) }}
		if err := send(ctx, conn, append(e.beginInteractive(), lock, unpin)...); err != nil {
			return err
		}
		if !held {
			return &backends.Error{Class: backends.ErrConflict}
		}

		return e.runView(ctx, conn, write)
	})
}
