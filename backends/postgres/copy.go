package postgres

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

var (
	_ durable.Copier    = engine{}
	_ durable.LogCopier = engine{}
)

// Kinds returns the names of the kinds in the schema, in their order.
func (d *DB) Kinds(ctx context.Context) ([]string, error) {
	var kinds []string
	for last := ""; ; {
		var next *string
		err := engine{DB: d}.check()
		if err == nil {
			_, err = d.query(ctx, statement{d.sql.nextKind, []any{last}, func(rows pgx.Rows) error { return rows.Scan(&next) }})
		}
		if err != nil {
			return nil, fmt.Errorf("postgres: kinds: %w", classed(ctx, err))
		}
		if next == nil {
			return kinds, nil
		}
		last = *next
		kinds = append(kinds, last)
	}
}

func (e engine) PutView(ctx context.Context, key string, fence backends.Fence, view []byte) error {
	if err := e.checkWrite(key, len(view), nil); err != nil {
		return classed(ctx, err)
	}
	return e.fenced(ctx, e.sql.putView, key, fence, view)
}

func (e engine) Views(ctx context.Context) ([]string, error) {
	return column[string](ctx, e, e.sql.views, "")
}

func (e engine) Identities(ctx context.Context, key string, from, to int64) ([]durable.StoredEntry, error) {
	return table(ctx, e, func(entry *durable.StoredEntry) []any {
		return []any{&entry.Pos, &entry.ID, &entry.Body, &entry.Trimmed}
	},
		e.sql.identities, key, from, to, page)
}

func (e engine) RestoreLog(ctx context.Context, key string, fence backends.Fence, log durable.StoredLog) (backends.Fence, error) {
	op := &logOp{place: place{e.kind, key}, read: fence, state: log.State, added: log.Found}
	if err := e.checkWrite(key, op.size(), op.ids()); err != nil {
		return 0, classed(ctx, err)
	}
	var views []string
	var firsts []int64
	for _, m := range log.Marks {
		views, firsts = append(views, m.View), append(firsts, m.First)
	}
	err := e.alone(ctx, func(conn *pgx.Conn) error {
		errs := []error{&backends.Error{Class: backends.ErrConflict}}
		store := slices.Concat(e.beginInteractive(), e.storeLogs([]*logOp{op}, errs))
		err := committed(send(ctx, conn, store...))
		if err = cmp.Or(err, errs[0]); err != nil {
			return err
		}
		return send(ctx, conn, statement{sql: e.sql.restore, args: []any{e.kind, key, log.First, views, firsts}})
	})
	return op.fence, err
}
