package kit

import (
	"context"
	"sync/atomic"
	"time"
)

// maxLag is how long the test waits for a listing to show a change.
const maxLag = 30 * time.Second

// listingLag allows the listings of a subject to be eventually consistent. A nil *listingLag allows nothing.
type listingLag struct {
	// exceeded is set when a listing has stayed wrong for maxLag. The test fails then, and would take very long if
	// every later script and every replay of a history waited again.
	exceeded atomic.Bool
}

func (l *listingLag) allowed() bool { return l != nil && !l.exceeded.Load() }

// listUntil lists the pending keys. If listings may lag, it repeats that until one of them is right, or for maxLag. It
// returns the last one.
func (s *Store) listUntil(ctx context.Context, isRight func(keys []any) bool) (keys []any, err error) {
	var waited time.Duration
	for {
		keys, err = collect(s.PendingKeys(ctx))
		if err != nil || isRight(keys) || !s.lag.allowed() || ctx.Err() != nil {
			return keys, err
		}
		if waited >= maxLag {
			s.lag.exceeded.Store(true)
			return keys, nil
		}

		delay := min(waited+time.Millisecond, maxLag-waited)
		sleep(ctx, delay)
		waited += delay
	}
}
