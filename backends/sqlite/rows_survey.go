package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"maps"
	"slices"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/rowstore"
)

var (
	_ rowstore.Surveyor       = engine{}
	_ rowstore.FirstPager     = engine{}
	_ rowstore.ShortKeyReader = engine{}
)

// The statements of this file take the kind, a key and further arguments. A plus sign hides a value from the planner, which
// would otherwise compile the statement again for each key once ANALYZE has run.

func oldestRowSQL(indexes rowIndexes) string {
	return `SELECT id, seq, iif(length(body) <= ?3, body, NULL) FROM row ` + indexedBy(cmp.Or(indexes.bySeq, indexes.byID)) + `
		WHERE kind = +?1 AND key = +?2 AND seq > 0 ORDER BY seq LIMIT +?4`
}

// shortKeySQL yields all rows of a key. If there are more than ?4, it first yields one without a body, at which its caller stops.
func shortKeySQL(indexes rowIndexes) string {
	ofKey := `FROM row ` + indexedBy(indexes.byID) + ` WHERE kind = +?1 AND key = +?2`
	return `SELECT * FROM (SELECT id, seq, NULL ` + ofKey + ` LIMIT 1 OFFSET +?4)
		UNION ALL SELECT id, seq, iif(length(body) <= ?3, body, NULL) ` + ofKey
}

func recordPrefixSQL(rowIndexes) string {
	return `SELECT substr(body, 1, ?3) FROM record WHERE kind = +?1 AND key = +?2 AND NOT behind`
}

func hasRowSQL(indexes rowIndexes) string {
	return `SELECT 1 FROM row ` + indexedBy(indexes.byID) + ` WHERE kind = +?1 AND key = +?2 AND id = +?3`
}

// ListKeys implements [rowstore.Surveyor].
func (e engine) ListKeys(ctx context.Context, from string) (keys []string, next string, err error) {
	return e.List(ctx, durable.AllKeys, from)
}

// OldestRows implements [rowstore.Surveyor].
func (e engine) OldestRows(ctx context.Context, keys []string, maxBody int) ([]rowstore.Row, error) {
	return e.FirstPages(ctx, keys, 1, maxBody)
}

// FirstPages implements [rowstore.FirstPager].
func (e engine) FirstPages(ctx context.Context, keys []string, limit, maxBody int) (rows []rowstore.Row, err error) {
	err = e.lookUpEach(ctx, oldestRowSQL, keys, func(stmt *sql.Stmt, key string) error {
		result, err := stmt.Query(e.kind, key, maxBody, limit)
		if err != nil {
			return err
		}

		page, err := scanPage(result, key)
		rows = append(rows, page...)
		return err
	})
	return rows, err
}

// ShortKeys implements [rowstore.ShortKeyReader].
func (e engine) ShortKeys(ctx context.Context, keys []string, limit, maxBody int) (rows []rowstore.Row, err error) {
	err = e.lookUpEach(ctx, shortKeySQL, keys, func(stmt *sql.Stmt, key string) error {
		result, err := stmt.Query(e.kind, key, maxBody, limit)
		if err != nil {
			return err
		}
		defer result.Close()

		for result.Next() {
			row := rowstore.Row{Key: key}
			if err := result.Scan(&row.ID, &row.Seq, &row.Body); err != nil {
				return err
			}

			rows = append(rows, row)
			if len(row.Body) == 0 {
				break
			}
		}
		return result.Err()
	})
	return rows, err
}

// RecordPrefixes implements [rowstore.Surveyor].
func (e engine) RecordPrefixes(ctx context.Context, keys []string) (map[string][]byte, error) {
	prefixes := make(map[string][]byte, len(keys))
	err := e.lookUpEach(ctx, recordPrefixSQL, keys, func(stmt *sql.Stmt, key string) error {
		var prefix []byte
		if err := stmt.QueryRow(e.kind, key, rowstore.RecordPrefix).Scan(&prefix); err != nil {
			return err
		}

		prefixes[key] = prefix
		return nil
	})
	return prefixes, err
}

// KeysWithRow implements [rowstore.Surveyor].
func (e engine) KeysWithRow(ctx context.Context, ids map[string]string) (keys []string, err error) {
	err = e.lookUpEach(ctx, hasRowSQL, slices.Collect(maps.Keys(ids)), func(stmt *sql.Stmt, key string) error {
		if err := stmt.QueryRow(e.kind, key, ids[key]).Scan(new(int)); err != nil {
			return err
		}

		keys = append(keys, key)
		return nil
	})
	return keys, err
}

// lookUpEach prepares query, and calls lookUp for each key, all in one transaction. lookUp may return [sql.ErrNoRows].
func (e engine) lookUpEach(ctx context.Context, query func(rowIndexes) string, keys []string, lookUp func(*sql.Stmt, string) error) error {
	// When ctx ends, database/sql ends the transaction, and may report only that.
	failed := func(err error) error { return e.classifyRead(cmp.Or(ctx.Err(), err)) }

	readTx, err := e.readers.BeginTx(ctx, &sql.TxOptions{ReadOnly: true})
	if err != nil {
		return failed(err)
	}
	defer readTx.Rollback()

	indexes, err := e.rowIndexesIn(ctx, readTx)
	if err != nil {
		return failed(err)
	}

	stmt, err := readTx.PrepareContext(ctx, query(indexes))
	if err != nil {
		return failed(err)
	}
	defer stmt.Close()

	for _, key := range keys {
		if err := lookUp(stmt, key); err != nil && !errors.Is(err, sql.ErrNoRows) {
			return failed(err)
		}
	}
	return nil
}
