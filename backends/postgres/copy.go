package postgres

import (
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

// Kinds returns the names of the kinds in the schema, in byte order.
func (d *DB) Kinds(ctx context.Context) ([]string, error) {
	var kinds []string
	last := ""
	for {
		next, err := d.kindAfter(ctx, last)
		if err != nil {
			return nil, fmt.Errorf("postgres: kinds: %w", classify(ctx, err))
		}
		if next == nil {
			return kinds, nil
		}

		last = *next
		kinds = append(kinds, last)
	}
}

// kindAfter returns the first kind that sorts after last, or nil if there is none.
func (d *DB) kindAfter(ctx context.Context, last string) (next *string, err error) {
	if d.closed.Load() {
		return nil, ErrClosed
	}

	_, err = d.query(ctx, statement{d.sql.nextKind, []any{last}, func(rows pgx.Rows) error { return rows.Scan(&next) }})
	return next, err
}

func (e engine) PutView(ctx context.Context, key string, fence backends.Fence, view []byte) error {
	if err := e.checkWrite(key, len(view), nil); err != nil {
		return classify(ctx, err)
	}
	return e.writeFenced(ctx, e.sql.putView, key, fence, view)
}

func (e engine) Views(ctx context.Context) ([]string, error) {
	return queryColumn[string](ctx, e, e.sql.views, "")
}

func (e engine) Identities(ctx context.Context, key string, from, to int64) ([]durable.StoredEntry, error) {
	return e.readPage(ctx, e.idReads, key, from, to)
}

// RestoreLog commits the entries in log.Found, and sets the first offsets of the log and of its checkpoints in the
// same transaction.
func (e engine) RestoreLog(
	ctx context.Context, key string, fence backends.Fence, log durable.StoredLog,
) (backends.Fence, error) {
	op := &logOp{storeKey: storeKey{e.kind, key}, readFence: fence, state: log.State, added: log.Found}
	if err := e.checkWrite(key, op.size(), op.ids()); err != nil {
		return 0, classify(ctx, err)
	}

	var views []string
	var firsts []int64
	for _, m := range log.Marks {
		views = append(views, m.View)
		firsts = append(firsts, m.First)
	}

	err := e.inOwnTx(ctx, func(conn *pgx.Conn) error {
		errs := []error{&backends.Error{Class: backends.ErrConflict}}
		store := slices.Concat(e.beginInteractive(), e.storeLogs([]*logOp{op}, errs))
		if err := send(ctx, conn, store...); err != nil {
			return explainUniqueViolation(err)
		}
		if errs[0] != nil {
			return errs[0]
		}

		return send(ctx, conn, statement{sql: e.sql.restore, args: []any{e.kind, key, log.First, views, firsts}})
	})
	return op.fence, err
}
