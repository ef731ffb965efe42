package kit

import (
	"fmt"
	"sync"
)

// longestKey is the highest number of entries that any checked key has had. A nil *longestKey counts nothing.
type longestKey struct {
	mu      sync.Mutex
	entries int // guarded by mu
}

func (l *longestKey) note(entries int) {
	if l == nil {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = max(l.entries, entries)
}

// LongerKeys returns the gap that the keys leave which were checked since the previous call.
func (s *Subject[R, E, K, I, ID, S, O]) LongerKeys() Gap {
	s.longest.mu.Lock()
	defer s.longest.mu.Unlock()

	entries := s.longest.entries
	s.longest.entries = 0
	return Gap{"longer keys", fmt.Sprintf("the longest had %d entries: test more if a record or a view has pages or chunks", entries)}
}
