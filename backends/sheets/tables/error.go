package tables

import (
	"context"
	"errors"
	"fmt"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/failure"
)

var (
	// ErrNotFound is wrapped by the error of [Table.Find] if no row has the key.
	ErrNotFound = errors.New("no row has this key")
	// ErrTxDone is the error of a table whose transaction has ended.
	ErrTxDone = failure.New("tables: the transaction has ended")
)

// ConflictError reports that an object's version differs from its row's, because of a concurrent
// write or because the object was not read from the table. Nothing was written. Reread the object.
type ConflictError struct {
	// Table is the table's name and Key the row's key. The error's text omits the key.
	Table, Key string
	// Object is the version of the object, 0 for a new one, and Row that of the row, 0 if there is
	// none.
	Object, Row float64
}

// Error names the table and the versions.
func (e *ConflictError) Error() string {
	return fmt.Sprintf("tables: %s: conflict: the object has version %v and the row %v; 0 means none", e.Table, e.Object, e.Row)
}

// Unwrap returns a [*sheets.Error] with [sheets.CodeConflict].
func (e *ConflictError) Unwrap() error {
	return &sheets.Error{Code: sheets.CodeConflict, Sheet: e.Table}
}

// UnsettledError reports an unknown outcome: the transaction may be queued and may still be
// applied. Call Settle to find out.
type UnsettledError struct {
	unit *unit
	// Err says why the outcome is unknown.
	Err error
}

// Error names the transaction and the reason.
func (e *UnsettledError) Error() string {
	return fmt.Sprintf("tables: transaction %s has no final status yet: %v", e.unit.ID, e.Err)
}

// Unwrap returns Err.
func (e *UnsettledError) Unwrap() error { return e.Err }

// NotWritten returns false, whatever Err says: the transaction may have been written earlier.
func (e *UnsettledError) NotWritten() bool { return false }

// Conflict returns false, whatever Err says: then the transaction would not be unsettled.
func (e *UnsettledError) Conflict() bool { return false }

// TransactionID returns the id of the transaction in the queue.
func (e *UnsettledError) TransactionID() string { return e.unit.ID }

// Settle resubmits the transaction, which is applied at most once. It blocks and fails as
// [DB.Transact] does.
func (e *UnsettledError) Settle(ctx context.Context) error { return e.unit.settle(ctx, true) }
