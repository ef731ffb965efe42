package service

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/envelope"
)

// followPageSize is the number of rows that Follow reads at once.
const followPageSize = 256

// Follow calls yield with the rows of key, starting at the offset in the parameter next, and then waits for new rows.
// It returns nil when yield returns false. It returns an [ErrTrimmed] if rows that it has yet to yield were trimmed, or
// if the whole log was purged.
//
// It keeps no checkpoint, and always gets its rows from the store. The signal from s.followers only says when to
// read again: at once after a commit of this process, and after a poll for the commits of others.
func (s *Service) Follow(ctx context.Context, key string, next int64, yield func(envelope.Row) bool) error {
	// Join before the first read, so that no commit falls between a read and the wait.
	committed, leave := s.followers.Join(key)
	defer leave()

	var last envelope.Row // the row that was yielded last, if any; its offset is next-1
	for {
		// Read the last yielded row again, to notice if the log was purged: see wasPurged.
		hasLast := last.Entry != nil
		from := next
		if hasLast {
			from--
		}
		rows, err := s.History(ctx, key, from, followPageSize)
		if err != nil {
			return err
		}
		if hasLast && wasPurged(last, rows) {
			return fmt.Errorf("%w: cannot follow from offset %d, because the log was removed", ErrTrimmed, next)
		}

		for _, row := range rows {
			// Skip the row that was read again.
			if row.Pos < next {
				continue
			}
			// Only a tombstone, the entry that Delete leaves, may follow a gap. A deletion supersedes the entries that
			// it has erased, so the caller misses nothing.
			if row.Pos != next && !envelope.IsTombstone(row.ID) {
				return fmt.Errorf("%w: cannot follow from offset %d, because the log starts at %d", ErrTrimmed, next, row.Pos)
			}

			if !yield(row) {
				return nil
			}
			last = row
			next = row.Pos + 1
		}
		if len(rows) == followPageSize {
			continue // There may be more.
		}

		// Caught up: wait until there may be new rows.
		select {
		case <-committed:
		case <-ctx.Done():
			return ctx.Err()
		case <-s.background.Done():
			return ferry.ErrClosed
		}
	}
}

// wasPurged reports whether a log has been removed since the row in the parameter last was read from it. rows is a new
// read from last.Pos on. After a purge the offsets start again, so the key's log is then too short, or has another
// entry at that offset.
func wasPurged(last envelope.Row, rows []envelope.Row) bool {
	if len(rows) == 0 {
		return true
	}

	first := rows[0]
	if first.Pos != last.Pos {
		return false // The row at that offset was trimmed, so there is nothing to compare.
	}
	return first.ID != last.ID || first.Entry.Time != last.Entry.Time
}
