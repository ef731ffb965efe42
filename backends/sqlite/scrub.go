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

// scrubPatience bounds how long a scrub keeps writes waiting for a reader, which may be a backup.
const scrubPatience = 20 * time.Millisecond

var errLogInUse = errors.New("another connection is using the -wal file, which may still hold deleted data")

// Scrub empties the write-ahead log. secure_delete has already zeroed the current pages.
func (e engine) Scrub(ctx context.Context) error {
	select {
	case e.writing <- struct{}{}:
		defer func() { <-e.writing }()
	case <-ctx.Done():
		return backends.Ended(ctx, "scrub", nil)
	}
	err := e.stopCause()
	if e.closed.Load() {
		err = ErrClosed
	}
	if err == nil {
		err = e.truncateLog(context.WithoutCancel(ctx)) // The timeout must be restored.
	}
	if err != nil {
		return &backends.Error{Op: "scrub", Class: backends.ErrRefused, Err: err}
	}
	return nil
}

func (d *DB) truncateLog(ctx context.Context) error {
	conn, err := d.pinned(ctx)
	if err != nil {
		return err
	}
	setTimeout := func(milliseconds int64) error {
		_, err := conn.ExecContext(ctx, fmt.Sprint("PRAGMA busy_timeout = ", milliseconds))
		return err
	}
	var timeout, busy, frames int64
	if err := conn.QueryRowContext(ctx, "PRAGMA busy_timeout").Scan(&timeout); err != nil {
		return err
	}
	if err = setTimeout(scrubPatience.Milliseconds()); err == nil {
		err = conn.QueryRowContext(ctx, "PRAGMA wal_checkpoint(TRUNCATE)").Scan(&busy, &frames, &frames)
	}
	if err == nil && busy != 0 {
		err = errLogInUse
	}
	return errors.Join(err, setTimeout(timeout))
}
