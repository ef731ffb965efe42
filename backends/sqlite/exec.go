package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"slices"
)

// tx is an open transaction, on the writing connection or on a reading one. A DB has at most one writing transaction at
// a time, because the goroutine that runs one holds DB.writeLock.
type tx struct {
	*session // The writing connection, or nil in a transaction on a reading one.

	stmts statements // The prepared statements of the session, or of the pool of readers.
	stats *stats     // nil in a read, whose statements are not counted.

	readTx *sql.Tx    // The transaction on a reading connection, or nil on the writing one.
	bound  statements // The statements of stmts that have been bound to readTx so far.
}

// stmt returns a prepared statement for use in the transaction.
func (t *tx) stmt(name statement) *sql.Stmt {
	if t.readTx == nil {
		return t.stmts[name]
	}

	if t.bound[name] == nil {
		t.bound[name] = t.readTx.Stmt(t.stmts[name])
	}
	return t.bound[name]
}

// Exec runs a statement that is used too rarely to be worth preparing.
func (t *tx) Exec(query string, args ...any) (sql.Result, error) {
	return t.ExecContext(context.Background(), query, args...)
}

// execStmt runs a prepared statement, and returns the number of rows that it changed.
func (t *tx) execStmt(stmt statement, args ...any) (changed int64, err error) {
	t.stats.statements.Add(1)
	result, err := t.stmt(stmt).Exec(args...)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// execFenced runs a compare-and-swap: a statement that changes one row if the stored fence is the expected
// one. It returns errConflict if no row was changed.
func (t *tx) execFenced(stmt statement, args ...any) error {
	changed, err := t.execStmt(stmt, args...)
	if err != nil {
		return err
	}

	if changed == 0 {
		return errConflict
	}
	return nil
}

// scanRow runs a statement that returns at most one row, and scans that row into dest. It returns
// errConflict if there is no row, which for most statements means that the fence did not match.
func (t *tx) scanRow(stmt statement, args []any, dest ...any) error {
	t.stats.statements.Add(1)
	err := t.stmt(stmt).QueryRow(args...).Scan(dest...)
	if errors.Is(err, sql.ErrNoRows) {
		return errConflict
	}
	return err
}

// scanEach runs a query. For each row, it scans the row into dest and then calls onRow. It does not count
// the statement, because reads use it too.
func (t *tx) scanEach(stmt statement, args, dest []any, onRow func()) error {
	rows, err := t.stmt(stmt).Query(args...)
	if err != nil {
		return err
	}
	defer rows.Close()

	for rows.Next() {
		if err := rows.Scan(dest...); err != nil {
			return err
		}
		onRow()
	}
	return rows.Err()
}

// insertInBulk inserts n rows with statements for 64, 8 and 1 rows, and returns how many rows were new. stmt64 is the
// statement for 64 rows. Each statement gets the values of the parameter shared as its first arguments, followed by
// rowValues(i) for each of its rows.
func (t *tx) insertInBulk(stmt64 statement, n int, shared []any, rowValues func(i int) []any) (inserted int64, err error) {
	for next := 0; next < n; {
		stmt, size := bulkStatement(stmt64, n-next)
		args := slices.Clone(shared)
		for i := range size {
			args = append(args, rowValues(next+i)...)
		}

		changed, err := t.execStmt(stmt, args...)
		if err != nil {
			return 0, err
		}
		inserted += changed
		next += size
	}
	return inserted, nil
}

// bulkStatement returns the largest insert statement that the remaining rows fill, and its number of rows.
// The constants of the statements for 8 rows and for 1 row must directly follow stmt64.
func bulkStatement(stmt64 statement, remaining int) (stmt statement, rows int) {
	switch {
	case remaining >= 64:
		return stmt64, 64
	case remaining >= 8:
		return stmt64 + 1, 8
	default:
		return stmt64 + 2, 1
	}
}
