package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
)

// pageSize is the number of keys or entries that a listing reads at a time.
const pageSize = 256

// listKeys returns one page of the keys that stmt lists in ascending order. The parameter from is the cursor: the
// smallest key to list. next is the cursor of the following page, or "" after the last.
func (e engine) listKeys(ctx context.Context, stmt statement, from string) (keys []string, next string, err error) {
	keys, err = queryColumn[string](ctx, e, stmt, e.kind, from, pageSize)
	if len(keys) == pageSize {
		next = keyAfter(keys[pageSize-1])
	}
	return keys, next, err
}

// keyAfter returns the smallest string that sorts after key.
func keyAfter(key string) string { return key + "\x00" }

// queryLag runs selectLag or selectLagOf. Those return when the oldest pending key became pending, and queryLag
// converts that time to lag.Age.
func (e engine) queryLag(ctx context.Context, stmt statement, args ...any) (lag backends.Lag, err error) {
	var since int64
	err = e.readStmts[stmt].QueryRowContext(ctx, args...).Scan(&lag.Pending, &since, &lag.Parked, &lag.Entries)
	if err == nil && lag.Pending > 0 {
		lag.Age = max(0, time.Since(time.UnixMilli(since)))
	}
	return lag, e.classifyRead(err)
}

// lookupArgs splits ids into chunks of size, and yields the arguments of one statement for each
// chunk: the values of prefix, followed by the IDs. The last chunk is padded with NULL, which matches no ID.
func lookupArgs(ids []string, size int, prefix ...any) iter.Seq[[]any] {
	return func(yield func([]any) bool) {
		for chunk := range slices.Chunk(ids, size) {
			args := make([]any, len(prefix)+size)
			copy(args, prefix)
			for i, id := range chunk {
				args[len(prefix)+i] = id
			}

			if !yield(args) {
				return
			}
		}
	}
}

// queryColumn runs a statement with one column on a reading connection, and returns its values.
func queryColumn[T any](ctx context.Context, e engine, stmt statement, args ...any) ([]T, error) {
	return queryAll(ctx, e, func(v *T) []any { return []any{v} }, stmt, args...)
}

// queryAll runs stmt on a reading connection, and returns each row as a T, or a classified error. columns
// returns the fields of a T into which a row is scanned.
func queryAll[T any](ctx context.Context, e engine, columns func(*T) []any, stmt statement, args ...any) ([]T, error) {
	rows, err := e.readStmts[stmt].QueryContext(ctx, args...)
	if err != nil {
		return nil, e.classifyRead(err)
	}

	all, err := scanAll(rows, columns)
	return all, e.classifyRead(err)
}

// queryAllIn runs stmt in the transaction t, and returns each row as a T. It does not classify its error.
func queryAllIn[T any](t *tx, columns func(*T) []any, stmt statement, args ...any) ([]T, error) {
	rows, err := t.stmt(stmt).Query(args...)
	if err != nil {
		return nil, err
	}
	return scanAll(rows, columns)
}

// scanAll scans each row into the fields that columns returns for a new T, and closes rows.
func scanAll[T any](rows *sql.Rows, columns func(*T) []any) ([]T, error) {
	defer rows.Close()

	var all []T
	for rows.Next() {
		var v T
		if err := rows.Scan(columns(&v)...); err != nil {
			return nil, err
		}
		all = append(all, v)
	}
	return all, rows.Err()
}

// classifyRead classifies the error of a read. If the DB has been closed, the cause becomes [ErrClosed].
func (e engine) classifyRead(err error) error {
	if err != nil && e.closed.Load() {
		err = ErrClosed
	}
	return classify(err)
}

// classifyLookup classifies the error of a read of one row, for which a missing row is not an error.
func (e engine) classifyLookup(err error) error {
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	return e.classifyRead(err)
}
