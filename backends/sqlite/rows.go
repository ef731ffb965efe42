package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/goferry/goferry/internal/store/rowstore"
)

var _ rowstore.Pager = engine{}

const (
	countRowsSQL = `SELECT count(*) FROM row WHERE kind = +? AND unlikely(key = +?)`

	// seq alone does not identify a row, because SQLite uses the highest again once it has been deleted. The driver reads
	// an empty body as nil, and sends that as NULL.
	deleteUnchangedSQL = `DELETE FROM row WHERE seq = +? AND kind = +? AND key = +? AND id = +? AND body = coalesce(?, x'')`
)

// pageSQL returns the statement for r. It takes the kind, the key, the lowest and the highest seq, and the limit.
//
// It names its index, because seq is the rowid, and SQLite might walk through the rows of all keys to save a sort. So
// it cannot be prepared in advance: any process may create or drop the optional index.
//
// A plus sign hides a value from the planner. If the samples of ANALYZE told it that the key has many rows, it would
// choose a skip-scan, and sort them all.
func pageSQL(indexes rowIndexes, r rowstore.Range) string {
	direction, body := "ASC", "body"
	if r.NewestFirst {
		direction = "DESC"
	}
	if r.OmitBodies {
		body = "NULL"
	}

	if indexes.bySeq != "" {
		// The index needs seq > 0. That comes last, because SQLite begins its search at the first of two lower bounds.
		return fmt.Sprintf(`SELECT id, seq, %s FROM row %s WHERE kind = +? AND key = +? AND seq >= +? AND seq <= +? AND seq > 0
			ORDER BY seq %s LIMIT +?`, body, indexedBy(indexes.bySeq), direction)
	}

	// The index of IDs also has seq, so only the bodies of the page are read.
	ids := fmt.Sprintf(`SELECT id, seq FROM row %s WHERE kind = +? AND key = +? AND +seq BETWEEN ? AND ?
		ORDER BY +seq %s LIMIT +?`, indexedBy(indexes.byID), direction)
	if !r.OmitBodies {
		body = "(SELECT body FROM row WHERE row.seq = page.seq)"
	}
	return fmt.Sprintf(`SELECT id, seq, %s FROM (%s) AS page ORDER BY seq %s`, body, ids, direction)
}

// PageRows implements [rowstore.Pager].
func (e engine) PageRows(ctx context.Context, key string, r rowstore.Range) ([]rowstore.Row, error) {
	rows, err := e.readPage(ctx, key, r)
	if err != nil {
		// When ctx ends, database/sql ends the transaction, and may report only that.
		return nil, e.classifyRead(cmp.Or(ctx.Err(), err))
	}
	return rows, nil
}

// readPage uses a transaction, so that the index which it has found still exists.
func (e engine) readPage(ctx context.Context, key string, r rowstore.Range) ([]rowstore.Row, error) {
	readTx, err := e.readers.BeginTx(ctx, &sql.TxOptions{ReadOnly: true})
	if err != nil {
		return nil, err
	}
	defer readTx.Rollback()

	indexes, err := e.rowIndexesIn(ctx, readTx)
	if err != nil {
		return nil, err
	}

	const noLimit = -1
	rows, err := readTx.QueryContext(ctx, pageSQL(indexes, r), e.kind, key, r.From, r.To, cmp.Or(r.Limit, noLimit))
	if err != nil {
		return nil, err
	}
	return scanPage(rows, key)
}

// scanPage reads the ID, the number and the body of each row, and closes rows.
func scanPage(rows *sql.Rows, key string) ([]rowstore.Row, error) {
	return scanAll(rows, func(row *rowstore.Row) []any {
		row.Key = key
		return []any{&row.ID, &row.Seq, &row.Body}
	})
}

// CountRows implements [rowstore.Pager].
func (e engine) CountRows(ctx context.Context, key string) (count int, err error) {
	err = e.readers.QueryRowContext(ctx, countRowsSQL, e.kind, key).Scan(&count)
	return count, e.classifyRead(err)
}

// RemoveUnchanged implements [rowstore.Remover], in one transaction.
func (e engine) RemoveUnchanged(ctx context.Context, rows []rowstore.Row) (int, error) {
	var removed int
	err := e.writeAndPause(ctx, 0, func(tx *tx) (err error) {
		removed, err = tx.deleteUnchanged(e.kind, rows)
		return err
	})
	if err != nil {
		return 0, err // The write may still be running, and set removed.
	}
	return removed, nil
}

func (t *tx) deleteUnchanged(kind string, rows []rowstore.Row) (removed int, err error) {
	stmt, err := t.PrepareContext(context.Background(), deleteUnchangedSQL)
	if err != nil {
		return 0, err
	}
	defer stmt.Close()

	for _, row := range rows {
		t.stats.statements.Add(1)
		result, err := stmt.Exec(row.Seq, kind, row.Key, row.ID, row.Body)
		if err != nil {
			return 0, err
		}

		changed, err := result.RowsAffected()
		if err != nil {
			return 0, err
		}
		removed += int(changed)
	}
	return removed, nil
}

// ReplaceBodies is that of [rowstore.TableReader], in one transaction. An expiry prefers it to a Commit for each record.
func (e engine) ReplaceBodies(ctx context.Context, records []rowstore.Record) error {
	largest := 0
	for _, record := range records {
		largest = max(largest, len(record.Key)+len(record.Body))
	}

	return e.writeAndPause(ctx, largest, func(tx *tx) error {
		const pending = false
		for _, record := range records {
			args := []any{leastFence(), pending, nowMillis(), record.Body, e.kind, record.Key, int64(record.Fence)}
			err := tx.scanRow(updateRecord, args, new(int64), new(bool))
			if err != nil && !errors.Is(err, errConflict) {
				return err
			}
		}
		return nil
	})
}
