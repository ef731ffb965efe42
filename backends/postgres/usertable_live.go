package postgres

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/postgres/internal/columns"
	"github.com/goferry/goferry/internal/stable/hint"
	"github.com/goferry/goferry/internal/stable/share"
)

// liveTable follows a user's table through its migrations, and decides whether a refusal is a row's fault or the table's.
//
// A statement fails if a column no longer has the type that it was made for. So it is enough to read the catalogs again
// after a refusal. A new layout gets a new [userTable], because queued rows are encoded for the old one.
type liveTable struct {
	db    *DB
	table Table // Its name has the schema.
	row   reflect.Type

	current atomic.Pointer[userTable]
	reloads *share.Group[struct{}] // Concurrent refusals share a read that begins after all of them.
}

// openLiveTable checks table, and gives it the kind of records. Only then does it start goroutines, so that a program may
// retry it for as long as it likes.
func openLiveTable(ctx context.Context, records engine, table Table, row reflect.Type) (*liveTable, error) {
	if err := records.check(); err != nil {
		return nil, err
	}

	l := &liveTable{db: records.DB, table: table, row: row}
	layout, err := l.readLayout(ctx)
	if err != nil {
		return nil, err
	}
	l.table.Name = layout.Name()

	if err := records.claimFor(ctx, layout.Name()); err != nil {
		return nil, err
	}
	if err := l.switchTo(layout); err != nil {
		return nil, err
	}

	l.reloads = share.New(share.Config[struct{}]{Workers: 1, Max: l.db.config.MaxGroup, Timeout: l.db.config.Timeout, Run: l.reload})
	return l, l.db.userTables.closeWithDB(l.reloads.Close)
}

// readLayout fails unless the table passes all checks.
func (l *liveTable) readLayout(ctx context.Context) (*columns.Layout, error) {
	var description string
	scan := func(rows pgx.Rows) error { return rows.Scan(&description) }
	if _, err := l.db.query(ctx, statement{columns.Describe, []any{l.table.Name}, scan}); err != nil {
		return nil, err
	}
	return columns.Match(description, l.table.Key, l.table.ID, l.row)
}

// reload runs a batch of the group reloads.
func (l *liveTable) reload(ctx context.Context, callers []struct{}) []error {
	layout, err := l.readLayout(ctx)
	if err == nil && !layout.Equal(l.current.Load().layout) {
		err = l.switchTo(layout)
	}
	return slices.Repeat([]error{err}, len(callers))
}

func (l *liveTable) switchTo(layout *columns.Layout) error {
	table, err := newUserTable(l.db, layout)
	if err == nil {
		l.current.Store(table)
	}
	return err
}

// use calls request with the current table. If that is refused because the table has changed, it calls request again.
func (l *liveTable) use(ctx context.Context, request func(*userTable) error) error {
	for {
		table := l.current.Load()
		err := request(table)
		if !mayConcernTable(err) {
			return err
		}

		pgErr, fromServer := errors.AsType[*pgconn.PgError](err)
		if fromServer && isConstraintOfTable(pgErr) {
			return l.judgeConstraint(ctx, table.layout, pgErr)
		}

		if flaw := l.reloads.Do(ctx, struct{}{}); flaw != nil {
			return l.fault(flaw)
		}

		switch {
		case l.current.Load() != table:
			continue
		case !fromServer:
			return &backends.Error{Class: backends.ErrRefused, Err: err}
		case isMissingPartition(pgErr):
			return l.fault(fmt.Errorf("%w: %w", hint.ErrNoPartition, pgErr))
		case blamesRow(pgErr, table.layout):
			return badRow(pgErr)
		}
		return l.fault(pgErr)
	}
}

// mayConcernTable reports whether nothing was written, for a reason that depends on the table's definition.
func mayConcernTable(err error) bool {
	if _, misfit := errors.AsType[*columns.ValueError](err); misfit {
		return true
	}

	pgErr, fromServer := errors.AsType[*pgconn.PgError](err)
	if !fromServer || !errors.Is(err, backends.ErrRefused) || isUnsent(err) {
		return false
	}
	return mayBeBadRow(err) || hasSQLClass(pgErr, "42") // A missing object or privilege, or a changed type.
}

// mayBeBadRow reports whether the server has answered with an error that a single row can cause.
func mayBeBadRow(err error) bool {
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	return ok && !isOutage(pgErr) && (hasSQLClass(pgErr, "22", "23", "54") || rejectsRow(pgErr))
}

// isConstraintOfTable reports whether a row has violated a named constraint of the table or its partition, as opposed to
// one of a domain, or of a table that a trigger writes.
func isConstraintOfTable(pgErr *pgconn.PgError) bool {
	return hasSQLClass(pgErr, "23") && pgErr.ConstraintName != "" && pgErr.TableName != "" && pgErr.Where == ""
}

// judgeConstraint blames the row unless the constraint covers only columns on which a row has no influence. Examples are
// the CHECK of a new column, and a serial key whose sequence is behind.
func (l *liveTable) judgeConstraint(ctx context.Context, layout *columns.Layout, pgErr *pgconn.PgError) error {
	var covered []string
	scan := func(rows pgx.Rows) error { return rows.Scan(&covered) }
	args := []any{pgErr.SchemaName, pgErr.TableName, pgErr.ConstraintName}

	_, err := l.db.query(ctx, statement{columns.OfConstraint, args, scan})
	if err == nil && slices.ContainsFunc(covered, layout.DependsOnRow) {
		return badRow(pgErr)
	}
	return l.fault(pgErr)
}

func isMissingPartition(pgErr *pgconn.PgError) bool {
	const checkViolation = "23514"
	return pgErr.Code == checkViolation && pgErr.ConstraintName == "" && !isRaised(pgErr)
}

// blamesRow judges the remaining errors, on a table that has just passed its checks.
func blamesRow(pgErr *pgconn.PgError, layout *columns.Layout) bool {
	const notNullViolation = "23502"

	switch {
	case !mayBeBadRow(pgErr):
		return false
	case isRaised(pgErr):
		return true
	case pgErr.Code == notNullViolation && pgErr.ColumnName != "":
		return layout.DependsOnRow(pgErr.ColumnName)
	}
	return true
}

func badRow(pgErr *pgconn.PgError) error {
	return &backends.Error{Class: backends.ErrRefused, Err: fmt.Errorf("%w: %w", backends.ErrInvalid, redact(pgErr))}
}

// fault returns the transient error of a request that has written nothing, and for which no row is known to be at fault.
func (l *liveTable) fault(cause error) error {
	return &backends.Error{Class: backends.ErrRefused, Err: fmt.Errorf("table %s: %w", l.table.Name, redact(cause))}
}
