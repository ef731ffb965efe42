package projected_test

import (
	"fmt"
	"math"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

// On Google Sheets, visits that run at the same time share their requests. So each burst of visits costs quota.
func TestAtAStoresPaceAnOutageCausesFewBurstsOfVisits(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newBilled()
		s.badProjections.Store(math.MaxInt64)

		var mu sync.Mutex
		bursts := map[time.Time]bool{}
		s.sweeper.OnVisit = func(string, projected.Projection[string], error) {
			mu.Lock()
			defer mu.Unlock()
			bursts[time.Now()] = true
		}
		wantBurstsAtMost := func(most int) {
			t.Helper()
			mu.Lock()
			defer mu.Unlock()

			if len(bursts) == 0 || len(bursts) > most {
				t.Errorf("got %d bursts of visits, want 1 to %d", len(bursts), most)
			}
			clear(bursts)
		}

		s.sweepFor(t, time.Second)
		for n := range 40 {
			assert.Equal(t, s.call(t, fmt.Sprint(n)), projected.Committed)
			time.Sleep(time.Second)
		}
		time.Sleep(4 * time.Minute)
		wantBurstsAtMost(25)

		time.Sleep(10 * time.Minute)
		wantBurstsAtMost(11) // One for each listing.
	})
}

func TestAtAStoresPaceABadRecordDoesNotDelayOtherRetries(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newBilled()
		s.badProjections.Store(math.MaxInt64)
		s.commitOnly(t, "bad")
		s.sweepFor(t, 5*time.Minute)

		// Go on just after a listing, so that the next one is far away.
		listings := s.listings.Load() + 1
		for s.listings.Load() < listings {
			time.Sleep(time.Second)
		}
		time.Sleep(time.Second)

		assert.Equal(t, s.call(t, "good"), projected.Committed)
		s.badProjections.Store(0)
		time.Sleep(2 * time.Second)
		s.want(t, 1, listings)
	})
}
