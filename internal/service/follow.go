package service

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/envelope"
)

const followPage = 256

// Follow calls yield with the rows of key from next on, until that returns false or there is an error.
func (s *Service) Follow(ctx context.Context, key string, next int64, yield func(envelope.Row) bool) error {
	committed, leave := s.followers.Join(key)
	defer leave()
	var last envelope.Row // the one before next, which is read again to notice a purge
	for {
		from := next
		if last.Entry != nil {
			from--
		}
		rows, err := s.History(ctx, key, from, followPage)
		if err != nil {
			return err
		}
		if last.Entry != nil && (len(rows) == 0 || rows[0].Pos == from && (rows[0].ID != last.ID || rows[0].Entry.Time != last.Entry.Time)) {
			return fmt.Errorf("%w: cannot follow from offset %d, because the log was removed", ErrTrimmed, next)
		}
		for _, row := range rows {
			if row.Pos < next {
				continue
			}
			if row.Pos != next && !envelope.IsTombstone(row.ID) { // A deletion supersedes the entries that it has erased.
				return fmt.Errorf("%w: cannot follow from offset %d, because the log starts at %d", ErrTrimmed, next, row.Pos)
			}
			if last = row; !yield(row) {
				return nil
			}
			next = row.Pos + 1
		}
		if len(rows) == followPage {
			continue
		}
		select {
		case <-committed:
		case <-ctx.Done():
			return ctx.Err()
		case <-s.life.Done():
			return ferry.ErrClosed
		}
	}
}
