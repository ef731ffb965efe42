package postgres

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

// skippingPresent calls write with rows, and does the work of ON CONFLICT for a table whose unique index has only the ID.
//
// A violation of that index has two causes. If another key has the ID, the error stands. If the key itself has it, as when
// two processes insert the same waiting row, write is repeated without that row. The server reports a violation only
// after the other transaction has committed, so a lookup can tell the two apart.
func (e *tableEngine[Row]) skippingPresent(
	ctx context.Context, table *userTable, key string, rows []durable.StoredRow, write func([]durable.StoredRow) error,
) error {
	for {
		writeErr := write(rows)
		if !table.layout.UsesIDIndex() || !isRefusedAsNotUnique(writeErr) {
			return writeErr
		}

		_, present, err := e.read(ctx, table, e.lookupOf(key, idsOf(rows)))
		if err != nil {
			return err
		}

		missing := missingRows(rows, present)
		if len(missing) == len(rows) {
			return writeErr
		}
		rows = missing
	}
}

// isRefusedAsNotUnique accepts any unique index, because a second copy of a row may violate another one first.
func isRefusedAsNotUnique(err error) bool {
	const uniqueViolation = "23505"

	pgErr, fromServer := errors.AsType[*pgconn.PgError](err)
	return fromServer && pgErr.Code == uniqueViolation && errors.Is(err, backends.ErrRefused)
}

// missingRows returns the first of rows for each ID that present does not have.
func missingRows(rows, present []durable.StoredRow) (missing []durable.StoredRow) {
	seen := make(map[string]bool, len(rows))
	for _, row := range present {
		seen[row.ID] = true
	}

	for _, row := range rows {
		if !seen[row.ID] {
			seen[row.ID] = true
			missing = append(missing, row)
		}
	}
	return missing
}
