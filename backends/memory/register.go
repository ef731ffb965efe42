package memory

import (
	"context"
	"slices"
	"time"

	"github.com/goferry/goferry/backends"
)

// Register makes the store keep a checkpoint of view for every key.
func (s *LogStore[K, S, ID, T]) Register(ctx context.Context, view string) error {
	if err := backends.Ended(ctx, "register", nil); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.beginRegistration(view)
	s.finishRegistration(view)
	return nil
}

// RegisterKey registers view for key and for future logs. The next [LogStore.Register] or
// [LogStore.Behind] covers the other logs; until then they count as pending and cannot be trimmed.
// Projections call it when a log has no checkpoint.
func (s *LogStore[K, S, ID, T]) RegisterKey(ctx context.Context, key K, view string) error {
	if err := backends.Ended(ctx, "register", key); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.beginRegistration(view)
	if held := s.logs[key]; held != nil {
		s.addMark(held, view)
	}
	return nil
}

// beginRegistration makes view known. s.mu is held.
func (s *LogStore[K, S, ID, T]) beginRegistration(view string) {
	if !slices.Contains(s.views, view) {
		s.views, s.registering[view] = append(s.views, view), time.Now()
	}
}

// finishRegistration completes the registration of view if one has begun. s.mu is held.
func (s *LogStore[K, S, ID, T]) finishRegistration(view string) {
	if _, unfinished := s.registering[view]; !unfinished {
		return
	}
	for _, held := range s.logs {
		s.addMark(held, view)
	}
	delete(s.registering, view)
}

// addMark gives a log the mark of a known view, unless it has it. s.mu is held.
func (s *LogStore[K, S, ID, T]) addMark(held *log[S, ID, T], view string) {
	if held.mark(view) == nil {
		held.marks = append(held.marks, backends.Mark{View: view, Shown: held.first, First: held.first, Fence: s.next(), Behind: true})
		held.since[view] = s.registering[view]
	}
}
