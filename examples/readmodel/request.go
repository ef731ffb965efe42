package readmodel

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/projected"
)

const (
	requestTimeout = 10 * time.Second

	// maxName bounds an account and an ID, so that both fit into the 2,704 bytes of an index entry.
	maxName = 1300
)

// newBatch begins a request, which is one transaction and one round trip.
//
// Its statements use their indexes whatever the statistics say. Otherwise a connection would keep a plan that it made
// while a table was small, and read the whole table each time until that is analyzed again.
func newBatch() *pgx.Batch {
	batch := new(pgx.Batch)
	batch.Queue(`SELECT set_config('enable_seqscan', 'off', true), set_config('enable_sort', 'off', true)`)
	return batch
}

// awaitStandby makes the commit of its transaction wait for the synchronous standby, if there is one.
//
// A line whose own wait was interrupted is visible, although a failover would lose it. A request that only finds or skips
// that line writes nothing, so it would not wait. This statement writes a message to the WAL, which needs no lock and no
// privilege. As a column of a query it runs once, and only if the query returns a row.
const awaitStandby = `SELECT pg_logical_emit_message(true, 'readmodel', '') WHERE current_setting('synchronous_standby_names') <> ''`

// read sends a request that changes no table.
func (t *Table) read(ctx context.Context, batch *pgx.Batch) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	return t.send(ctx, batch)
}

// write sends a request that may change a table. It never takes the last quarter of the pool, so that Find and the
// commits of records go on while writes wait for a lock, as they do during CREATE INDEX.
func (t *Table) write(ctx context.Context, batch *pgx.Batch) error {
	select {
	case t.writing <- struct{}{}:
		defer func() { <-t.writing }()
	case <-ctx.Done():
		return fmt.Errorf("waiting for other writes of lines: %w", ctx.Err())
	}

	batch.Queue(awaitStandby)
	return t.send(ctx, batch)
}

func (t *Table) send(ctx context.Context, batch *pgx.Batch) error {
	if err := t.pool.SendBatch(ctx, batch).Close(); err != nil {
		return classify(err)
	}

	// Once ctx has ended, the pool may have sent a cancel request. The server then stops waiting for the standby, and
	// reports success. pg_cancel_backend does the same unnoticed, so stop such a session with pg_terminate_backend.
	return ctx.Err()
}

// classify marks the server's rejection of a value as permanent, and removes the values that its messages may quote.
func classify(err error) error {
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return classifyClientError(err)
	}

	redacted := errors.New(projected.Redact(pgErr.Error()))

	// These are data exceptions, constraints, and the RAISE EXCEPTION of a trigger.
	if strings.HasPrefix(pgErr.Code, "22") || strings.HasPrefix(pgErr.Code, "23") || pgErr.Code == "P0001" {
		return fmt.Errorf("%w: %w", backends.ErrInvalid, redacted)
	}
	return redacted
}

// classifyClientError is classify for the errors of pgx itself, which quote the values that it cannot convert.
// An error of encoding has no type, so its text must do.
func classifyClientError(err error) error {
	text := err.Error()

	switch {
	case errors.As(err, new(pgx.ScanArgError)):
		return errors.New(projected.Redact(text))
	case strings.HasSuffix(text, "cannot find encode plan"): // This fails for every value, so no line is at fault.
		return fmt.Errorf("%s: its Go type does not match the parameter", projected.Redact(text))
	case strings.Contains(text, "unable to encode "):
		return fmt.Errorf("%w: %s", backends.ErrInvalid, projected.Redact(text))
	}
	return err
}

// checkNames rejects an account or an ID that no line can have.
func checkNames(account string, ids ...string) error {
	for _, name := range append([]string{account}, ids...) {
		switch {
		case len(name) > maxName:
			return fmt.Errorf("%w: an account or ID has more than %d bytes", backends.ErrTooLarge, maxName)
		case !utf8.ValidString(name) || strings.Contains(name, "\x00"):
			return fmt.Errorf("%w: an account or ID is not UTF-8 without NUL", backends.ErrInvalid)
		}
	}
	return nil
}

// appendTo returns a callback that appends the rows of a query to results.
func appendTo[T any](results *[]T, scan pgx.RowToFunc[T]) func(pgx.Rows) error {
	return func(rows pgx.Rows) (err error) {
		*results, err = pgx.AppendRows(*results, rows, scan)
		return err
	}
}

// failIf returns a callback that fails with cause if the result of a query is true.
func failIf(cause error) func(pgx.Row) error {
	return func(row pgx.Row) error {
		var holds bool
		if err := row.Scan(&holds); err != nil {
			return err
		}
		if holds {
			return cause
		}
		return nil
	}
}

// exec runs one statement as a write, and returns how many rows it has changed.
func (t *Table) exec(ctx context.Context, sql string, args ...any) (changed int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	batch := newBatch()
	batch.Queue(sql, args...).Exec(func(tag pgconn.CommandTag) error {
		changed = tag.RowsAffected()
		return nil
	})

	if err := t.write(ctx, batch); err != nil {
		return 0, err
	}
	return changed, nil
}
