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

func (t *Table) send(ctx context.Context, batch *pgx.Batch) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	return classify(t.pool.SendBatch(ctx, batch).Close())
}

// classify marks the server's rejection of a value as permanent, and removes the values that its messages may quote.
func classify(err error) error {
	pgErr, ok := errors.AsType[*pgconn.PgError](err)
	if !ok {
		return err
	}

	redacted := errors.New(projected.Redact(pgErr.Error()))

	// These are data exceptions, constraints, and the RAISE EXCEPTION of a trigger.
	if strings.HasPrefix(pgErr.Code, "22") || strings.HasPrefix(pgErr.Code, "23") || pgErr.Code == "P0001" {
		return fmt.Errorf("%w: %w", backends.ErrInvalid, redacted)
	}
	return redacted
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

// exec runs one statement as a request, and returns how many rows it has changed.
func (t *Table) exec(ctx context.Context, sql string, args ...any) (changed int64, err error) {
	batch := newBatch()
	batch.Queue(sql, args...).Exec(func(tag pgconn.CommandTag) error {
		changed = tag.RowsAffected()
		return nil
	})

	if err := t.send(ctx, batch); err != nil {
		return 0, err
	}
	return changed, nil
}
