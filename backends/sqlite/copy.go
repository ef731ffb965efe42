package sqlite

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

var (
	_ durable.Copier    = engine{}
	_ durable.LogCopier = engine{}
)

// Kinds returns the names of the kinds in the file, in ascending order.
func (d *DB) Kinds(ctx context.Context) ([]string, error) {
	var kinds []string
	previous := ""
	for {
		var next sql.NullString
		if err := d.readStmts[selectNextKind].QueryRowContext(ctx, previous).Scan(&next); err != nil {
			return nil, fmt.Errorf("sqlite: kinds: %w", engine{DB: d}.classifyRead(err))
		}
		if !next.Valid {
			return kinds, nil
		}

		kinds = append(kinds, next.String)
		previous = next.String
	}
}

// PutView implements [durable.Copier].
func (e engine) PutView(ctx context.Context, key string, fence backends.Fence, view []byte) error {
	return e.submitWrite(ctx, key, len(view), func(tx *tx) error {
		return tx.execFenced(copyView, view, e.kind, key, int64(fence))
	})
}

// Views implements [durable.LogCopier].
func (e engine) Views(ctx context.Context) ([]string, error) {
	return queryColumn[string](ctx, e, selectViews, e.kind)
}

// Identities implements [durable.LogCopier] and [durable.Expirer].
func (e engine) Identities(ctx context.Context, key string, from, to int64) ([]durable.StoredEntry, error) {
	return queryAll(ctx, e, entryColumns, selectIdentities, e.kind, key, from, to, pageSize)
}

// RestoreLog implements [durable.LogCopier]. It commits the entries, and in the same write sets the offsets
// at which the checkpoints and the log begin.
func (e engine) RestoreLog(ctx context.Context, key string, fence backends.Fence, log durable.StoredLog) (backends.Fence, error) {
	restore := func(tx *tx, logID int64) error {
		for _, mark := range log.Marks {
			if _, err := tx.execStmt(restoreMark, logID, e.kind, mark.View, mark.First); err != nil {
				return err
			}
		}

		// The entries before log.First are trimmed in the source, so restoreBodies empties their bodies here too.
		if _, err := tx.execStmt(restoreBodies, logID, log.First); err != nil {
			return err
		}
		_, err := tx.execStmt(advanceLog, logID, log.First)
		return err
	}

	c := &logCommit{kind: e.kind, key: key, fence: fence, state: log.State, added: log.Found, restore: restore}
	newFence, _, err := e.commitLog(ctx, c)
	return newFence, err
}
