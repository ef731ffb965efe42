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

// Kinds returns the names of the kinds in the file, in their order.
func (d *DB) Kinds(ctx context.Context) ([]string, error) {
	var kinds []string
	for next := (sql.NullString{Valid: true}); ; kinds = append(kinds, next.String) {
		if err := d.read[selectNextKind].QueryRowContext(ctx, next.String).Scan(&next); err != nil {
			return nil, fmt.Errorf("sqlite: kinds: %w", engine{DB: d}.readFailure(err))
		}
		if !next.Valid {
			return kinds, nil
		}
	}
}

func (e engine) PutView(ctx context.Context, key string, fence backends.Fence, view []byte) error {
	return e.do(ctx, key, len(view), func(tx *tx) error { return tx.fenced(copyView, view, e.kind, key, int64(fence)) })
}

func (e engine) Views(ctx context.Context) ([]string, error) {
	return column[string](ctx, e, selectViews, e.kind)
}

func (e engine) Identities(ctx context.Context, key string, from, to int64) ([]durable.StoredEntry, error) {
	return table(ctx, e, entryColumns, selectIdentities, e.kind, key, from, to, page)
}

func (e engine) RestoreLog(ctx context.Context, key string, fence backends.Fence, log durable.StoredLog) (backends.Fence, error) {
	restore := func(tx *tx, id int64) error {
		for _, m := range log.Marks {
			if _, err := tx.changed(restoreMark, id, e.kind, m.View, m.First); err != nil {
				return err
			}
		}
		if _, err := tx.changed(restoreBodies, id, log.First); err != nil {
			return err
		}
		_, err := tx.changed(advanceLog, id, log.First)
		return err
	}
	stored, _, err := e.commitLog(ctx, &logCommit{kind: e.kind, key: key, fence: fence, state: log.State, added: log.Found, restore: restore})
	return stored, err
}
