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
	// COMMIT. It is permanent: the DB can still read, but writes no more. Close it, solve the
	// problem with the disk, and open the file again.
	ErrStopped = failure.New("sqlite: stopped writing because a commit failed")
)

// classify returns err with its class. Only errors that are known to be refusals get the class
// ErrRefused. After all others the outcome is unknown.
func classify(err error) error {
	switch {
	case err == nil:
		return nil
	case isDone(err):
		return err
	case errors.Is(err, errConflict):
		return &backends.Error{Class: backends.ErrConflict}
	case errors.Is(err, backends.ErrCommitted) || errors.Is(err, backends.ErrInvalid):
		return &backends.Error{Class: backends.ErrRefused, Err: err}
	case errors.Is(err, group.ErrClosed):
		err = ErrClosed
	case code(err) == codes.SQLITE_TOOBIG:
		err = fmt.Errorf("%w: %w", backends.ErrTooLarge, err)
	}
	return &backends.Error{Class: classOf(err), Err: err}
}

func classOf(err error) error {
	if errors.Is(err, ErrClosed) || errors.Is(err, ErrStopped) {
		return backends.ErrRefused
	}
	if _, committing := errors.AsType[*commitError](err); committing {
		return backends.ErrUnknown
	}
	if refuses(code(err)) {
		return backends.ErrRefused
	}
	return backends.ErrUnknown
}

// refuses reports whether a statement that fails with this code certainly writes nothing.
func refuses(code int) bool {
	switch code {
	case codes.SQLITE_BUSY, codes.SQLITE_LOCKED, codes.SQLITE_TOOBIG, codes.SQLITE_FULL, codes.SQLITE_READONLY:
		return true
	}
	return false
}

// code returns SQLite's primary result code, or 0 if err is not an error of SQLite.
func code(err error) int {
	if e, ok := errors.AsType[*sqlite3.Error](err); ok {
		return e.Code() & 0xff
	}
	return 0
}

func isBusy(err error) bool { return code(err) == codes.SQLITE_BUSY }

// isFull reports whether the disk had no space for the log or for its index, the -shm file. The
// index grows after the log is synced, so such a commit may still be recovered after a crash.
func isFull(err error) bool {
	e, ok := errors.AsType[*sqlite3.Error](err)
	return ok && (code(e) == codes.SQLITE_FULL || e.Code() == codes.SQLITE_IOERR_SHMSIZE)
}

// stopCause returns an [ErrStopped] if the DB writes no more.
func (d *DB) stopCause() error {
	if err := d.stopped.Load(); err != nil {
		return *err
	}
	return nil
}

// Stopped implements durable.StopReporter.
func (e engine) Stopped() error { return e.stopCause() }
