package service

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/service/envelope"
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

	var last envelope.Row // the row at next-1, once it has been read
	for {
		// Read the row before next too, to notice if the log was purged.
		from := next
		if next > 0 {
			from--
		}
		rows, err := s.History(ctx, key, from, followPageSize)
		if err != nil {
			return err
		}
		if s.wasPurged(next, last, rows) {
			return fmt.Errorf("%w: cannot follow from offset %d, because the log was removed or is shorter", ErrTrimmed, next)
		}

		for _, row := range rows {
			if row.Pos < next {
				last = row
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

// wasPurged reports whether a log has been removed since it reached the offset next. rows is a new read from the offset
// before that on, and last is the row that an earlier read has found there, if any. After a purge the offsets start
// again, so the key's log is then too short, or has another entry at that offset.
func (s *Service) wasPurged(next int64, last envelope.Row, rows []envelope.Row) bool {
	if last.Entry == nil {
		// The caller may be waiting for a future offset. But where keys are removed, that cannot be told from an offset
		// of an earlier life, and waiting would skip the start of the next one.
		beyondEnd := next > 0 && len(rows) == 0
		return beyondEnd && s.model.Finished != nil
	}
	if len(rows) == 0 {
		return true
	}

	first := rows[0]
	if first.Pos != last.Pos {
		return false // The row at that offset was trimmed, so there is nothing to compare.
	}
	return first.ID != last.ID || first.Entry.Time != last.Entry.Time
}
