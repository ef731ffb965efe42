package sqlite

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
)

var _ durable.Scrubber = engine{}

// scrubBusyTimeout bounds how long Scrub waits for a reader, which may be a long backup. It is short because Scrub
// holds DB.writeLock, so all writes wait for as long as Scrub does.
const scrubBusyTimeout = 20 * time.Millisecond

var errWALInUse = errors.New("another connection is using the -wal file, which may still hold deleted data")

// Scrub implements [durable.Scrubber]. It empties the write-ahead log, which holds old versions of pages.
// In the current pages, secure_delete has already zeroed the deleted data.
func (e engine) Scrub(ctx context.Context) error {
	select {
	case e.writeLock <- struct{}{}:
		defer func() { <-e.writeLock }()
	case <-ctx.Done():
		return backends.Ended(ctx, "scrub", nil)
	}

	// Cancellation is ignored from here on, because the busy timeout must be restored.
	if err := e.truncateWALLocked(context.WithoutCancel(ctx)); err != nil {
		return &backends.Error{Op: "scrub", Class: backends.ErrRefused, Err: err}
	}
	return nil
}

// truncateWALLocked moves the write-ahead log into the file and truncates it, unless the DB is closed or
// stopped. Meanwhile it lowers the connection's busy timeout to scrubBusyTimeout. The caller holds
// d.writeLock.
func (d *DB) truncateWALLocked(ctx context.Context) error {
	if d.closed.Load() {
		return ErrClosed
	}
	if err := d.stopCause(); err != nil {
		return err
	}

	s, err := d.sessionLocked(ctx)
	if err != nil {
		return err
	}

	var usualTimeout int64
	if err := s.QueryRowContext(ctx, "PRAGMA busy_timeout").Scan(&usualTimeout); err != nil {
		return err
	}

	err = s.setBusyTimeout(ctx, scrubBusyTimeout.Milliseconds())
	if err == nil {
		err = s.checkpointWAL(ctx)
	}
	restoreErr := s.setBusyTimeout(ctx, usualTimeout)
	return errors.Join(err, restoreErr)
}

// setBusyTimeout sets how long the connection waits for the locks of other connections.
func (s *session) setBusyTimeout(ctx context.Context, milliseconds int64) error {
	_, err := s.ExecContext(ctx, fmt.Sprint("PRAGMA busy_timeout = ", milliseconds))
	return err
}

// checkpointWAL runs a truncating WAL checkpoint. It returns errWALInUse if another connection prevents that.
func (s *session) checkpointWAL(ctx context.Context) error {
	var busy, unused int64
	if err := s.QueryRowContext(ctx, "PRAGMA wal_checkpoint(TRUNCATE)").Scan(&busy, &unused, &unused); err != nil {
		return err
	}

	if busy != 0 {
		return errWALInUse
	}
	return nil
}
