package goferry

import (
	"context"
	"fmt"
	"iter"

	"github.com/goferry/goferry/ferry"
)

const followPage = 256

// Follow yields the entries of key from an offset on, and then waits for new ones. It sees this
// service's commits at once. Those of other processes are polled once per key: every second, and
// up to five seconds apart while the key is idle.
//
// It ends after yielding an error: that of ctx, [ferry.ErrClosed], [ErrTrimmed] if it would have to
// skip entries or the key was purged, or a store error that outlasted the retries. Unlike a [Subscription] it stores no
// checkpoint.
func (s *Service[S, C, E]) Follow(ctx context.Context, key string, from int64) iter.Seq2[Entry[E], error] {
	return func(yield func(Entry[E], error) bool) {
		if err := s.follow(ctx, key, from, yield); err != nil {
			yield(Entry[E]{}, err)
		}
	}
}

func (s *Service[S, C, E]) follow(ctx context.Context, key string, next int64, yield func(Entry[E], error) bool) error {
	committed, leave := s.followers.Join(key)
	defer leave()
	last := "" // the UID of the entry before next, which is read again to notice a purge
	for {
		from := next
		if last != "" {
			from--
		}
		entries, err := s.History(ctx, key, from, followPage)
		if err != nil {
			return err
		}
		if last != "" && (len(entries) == 0 || entries[0].Offset == from && entries[0].UID() != last) {
			return fmt.Errorf("%w: cannot follow from offset %d, because the log was removed", ErrTrimmed, next)
		}
		for _, entry := range entries {
			if entry.Offset < next {
				continue
			}
			if entry.Offset != next {
				return fmt.Errorf("%w: cannot follow from offset %d, because the log starts at %d", ErrTrimmed, next, entry.Offset)
			}
			if last = entry.UID(); !yield(entry, nil) {
				return nil
			}
			next++
		}
		if len(entries) == followPage {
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
