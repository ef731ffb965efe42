package sqlite

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/store/bundled"
)

var _ durable.Scrubber = engine{}

// scrubBusyTimeout bounds how long Scrub waits for a reader, which may be a long backup. It is short because Scrub
// holds DB.writeLock, so all writes wait for as long as Scrub does.
const scrubBusyTimeout = 20 * time.Millisecond

// errWALInUse is the error of a checkpoint that another connection has prevented.
var errWALInUse = errors.New("the -wal file is in use")

// Scrub implements [durable.Scrubber]. It empties the write-ahead log, which holds old versions of pages.
// In the current pages, secure_delete has already zeroed the deleted data.
//
// A reader prevents that, and may be the caller's own or never end. Scrub then leaves the work to scrub_pending.go,
// and fails with [bundled.ErrScrubPending].
func (e engine) Scrub(ctx context.Context) error {
	err := e.scrubOrPostpone(ctx)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil && !errors.Is(err, bundled.ErrScrubPending):
		return backends.Ended(ctx, "scrub", nil)
	case e.closed.Load():
		err = ErrClosed
	}
	return &backends.Error{Op: "scrub", Class: backends.ErrRefused, Err: err}
}

// scrubOrPostpone does the work of [engine.Scrub], which classifies its errors.
func (d *DB) scrubOrPostpone(ctx context.Context) error {
	note, err := d.readScrubNote(ctx)
	if err != nil {
		return err
	}

	err = d.truncateWAL(ctx)
	if err == nil {
		d.clearScrubNote(ctx, note)
		return nil
	}
	if !errors.Is(err, errWALInUse) {
		return err
	}

	// An existing note is not enough. Another process may have emptied the WAL before this erasure, and be about to clear it.
	if err := d.sharedWrites.Do(ctx, noteScrub); err != nil {
		return err
	}
	d.scrubs.retrySoon()
	return bundled.ErrScrubPending
}

// truncateWAL takes d.writeLock for [DB.truncateWALLocked].
func (d *DB) truncateWAL(ctx context.Context) error {
	select {
	case d.writeLock <- struct{}{}:
		defer func() { <-d.writeLock }()
	case <-ctx.Done():
		return ctx.Err()
	}

	// Cancellation is ignored from here on, because the busy timeout must be restored.
	return d.truncateWALLocked(context.WithoutCancel(ctx))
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
