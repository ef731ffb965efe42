package sqlite

import (
	"errors"
	"fmt"

	sqlite3 "modernc.org/sqlite"
	codes "modernc.org/sqlite/lib"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable/group"
	"github.com/goferry/goferry/failure"
)

var (
	// ErrClosed is the cause of an operation that is refused because its DB is closed. It is
	// permanent.
	ErrClosed = failure.New("sqlite: closed")
	// ErrStopped is the cause of a write that is refused because the disk failed during an earlier
	// COMMIT, or because the file, FILE-wal or FILE-shm was deleted, moved or replaced. It is
	// permanent. Close the DB, solve the problem that the error names, and open the file again.
	ErrStopped = failure.New("sqlite: stopped writing")
)

// classify wraps err in a [backends.Error] whose class says what happened to the write. The class is
// ErrRefused only if it is certain that nothing was written. Apart from a conflict, any other error
// leaves the outcome unknown.
func classify(err error) error {
	switch {
	case err == nil:
		return nil
	case isClassified(err):
		return err
	case errors.Is(err, errConflict):
		return &backends.Error{Class: backends.ErrConflict}
	case errors.Is(err, backends.ErrCommitted) || errors.Is(err, backends.ErrInvalid):
		return &backends.Error{Class: backends.ErrRefused, Err: err}
	case errors.Is(err, group.ErrClosed):
		err = ErrClosed
	case resultCode(err) == codes.SQLITE_TOOBIG:
		err = fmt.Errorf("%w: %w", backends.ErrTooLarge, err)
	}
	return &backends.Error{Class: classOf(err), Err: err}
}

// isClassified reports whether err already has a class.
func isClassified(err error) bool {
	_, ok := errors.AsType[*backends.Error](err)
	return ok
}

// classOf returns ErrRefused if err proves that nothing was written, and otherwise ErrUnknown.
func classOf(err error) error {
	if errors.Is(err, ErrClosed) || errors.Is(err, ErrStopped) || errors.Is(err, errMoved) {
		return backends.ErrRefused
	}

	// After a failed COMMIT the writes may be in the file, whatever the result code is.
	if _, committing := errors.AsType[*commitError](err); committing {
		return backends.ErrUnknown
	}

	if writesNothing(resultCode(err)) {
		return backends.ErrRefused
	}
	return backends.ErrUnknown
}

// writesNothing reports whether a statement that fails with this result code certainly writes nothing.
func writesNothing(code int) bool {
	switch code {
	case codes.SQLITE_BUSY, codes.SQLITE_LOCKED, codes.SQLITE_TOOBIG, codes.SQLITE_FULL, codes.SQLITE_READONLY:
		return true
	}
	return false
}

// resultCode returns SQLite's primary result code, or 0 if err is not an error of SQLite.
func resultCode(err error) int {
	if e, ok := errors.AsType[*sqlite3.Error](err); ok {
		return e.Code() & 0xff
	}
	return 0
}

// isBusy reports whether err means that another connection has the file locked.
func isBusy(err error) bool { return resultCode(err) == codes.SQLITE_BUSY }

// isFull reports whether the disk had no space for the WAL or for the WAL's index, the -shm file. SQLite grows the
// index after it has synced the WAL. So a commit that failed for lack of space for the index is already in the WAL, and
// may still be recovered after a crash.
func isFull(err error) bool {
	e, ok := errors.AsType[*sqlite3.Error](err)
	return ok && (resultCode(e) == codes.SQLITE_FULL || e.Code() == codes.SQLITE_IOERR_SHMSIZE)
}

// stop makes all later writes fail, and returns their error.
func (d *DB) stop(cause error) error {
	err := fmt.Errorf("%w: %w", ErrStopped, cause)
	d.stopped.Store(&err)
	return err
}

// stopCause returns an [ErrStopped] if the DB has stopped writing, and otherwise nil.
func (d *DB) stopCause() error {
	if err := d.stopped.Load(); err != nil {
		return *err
	}
	return nil
}

// Stopped implements durable.StopReporter.
func (e engine) Stopped() error { return e.stopCause() }
