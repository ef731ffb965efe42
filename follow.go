package goferry

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/ferry"
)

const (
	followPage = 256
	followPoll = time.Second
)

// Follow yields the entries of key from an offset on, and then waits for new ones. It sees this
// service's commits at once, and polls every second for those of other processes.
//
// It ends after yielding an error: that of ctx, [ferry.ErrClosed], [ErrTrimmed] if it would have to
// skip entries, or a store error that outlasted the retries. Unlike a [Subscription] it stores no
// checkpoint.
func (s *Service[S, C, E]) Follow(ctx context.Context, key string, from int64) iter.Seq2[Entry[E], error] {
	return func(yield func(Entry[E], error) bool) {
		if err := s.follow(ctx, key, from, yield); err != nil {
			yield(Entry[E]{}, err)
		}
	}
}

func (s *Service[S, C, E]) follow(ctx context.Context, key string, next int64, yield func(Entry[E], error) bool) error {
	committed := s.followers.join(key)
	defer s.followers.leave(key, committed)
	for {
		entries, err := s.History(ctx, key, next, followPage)
		if err != nil {
			return err
		}
		for _, entry := range entries {
			if entry.Offset != next {
				return fmt.Errorf("%w: cannot follow from offset %d, because the log starts at %d", ErrTrimmed, next, entry.Offset)
			}
			if !yield(entry, nil) {
				return nil
			}
			next++
		}
		if len(entries) == followPage {
			continue
		}
		select {
		case <-committed:
		case <-time.After(followPoll):
		case <-ctx.Done():
			return ctx.Err()
		case <-s.life.Done():
			return ferry.ErrClosed
		}
	}
}

// followers wakes the calls of Follow when their key is committed.
type followers struct {
	mu   sync.Mutex
	keys map[string][]chan struct{} // guarded by mu
}

func (f *followers) join(key string) chan struct{} {
	committed := make(chan struct{}, 1)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.keys[key] = append(f.keys[key], committed)
	return committed
}

func (f *followers) leave(key string, committed chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.keys[key] = slices.DeleteFunc(f.keys[key], func(c chan struct{}) bool { return c == committed })
	if len(f.keys[key]) == 0 {
		delete(f.keys, key)
	}
}

func (f *followers) notify(key string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, committed := range f.keys[key] {
		select {
		case committed <- struct{}{}:
		default:
		}
	}
}
