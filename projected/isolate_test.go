package projected_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/fair"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// isolatingSweeper returns a sweeper with Isolate that lists once an hour. A projection fails if view does.
func isolatingSweeper(s *store, view func(key string) error) *projected.Sweeper[string, string] {
	project := func(s *store, ctx context.Context, key string, r record) error {
		if err := view(key); err != nil {
			return err
		}
		return s.Project(ctx, key, r)
	}

	sweeper := projected.NewSweeper(projected.WholeRecord(commit(0), record.pending, project), s, (*store).PendingKeys)
	sweeper.Isolate = true
	sweeper.Every = schedule.Spaced(time.Hour)
	return sweeper
}

// There is one slot for listed keys and one for woken keys, and every visit takes a second.
func TestASlowVisitFreesItsSlotForTheNextKey(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var visits notes[string]
		began := time.Now()
		s := newStore()
		sweeper := isolatingSweeper(s, func(key string) error {
			visits.add(fmt.Sprint(key, " at ", time.Since(began)))
			time.Sleep(time.Second)
			return nil
		})
		sweeper.Concurrency = 1

		s.add("listed 1", "a")
		s.add("listed 2", "a")
		sweep(t, sweeper)
		arrange.AwaitFirstSweep()

		for _, key := range []string{"woken 1", "woken 2", "woken 3"} {
			s.add(key, "a")
			sweeper.Wake(key)
		}
		pass(2 * time.Second)

		assert.EqualSlices(t, visits.list(), []string{
			"listed 1 at 0s", "woken 1 at 0s", "woken 2 at 50ms", "woken 3 at 100ms", "listed 2 at 250ms",
		})
	})
}

func TestOnlyIsolateContinuesABacklogWithoutAListing(t *testing.T) {
	t.Parallel()
	for isolate, want := range map[bool]int32{true: 3, false: 1} {
		assert.RunInBubble(t, fmt.Sprint(isolate), func(t *testing.T) {
			var visits atomic.Int32
			s := newStore()
			s.add("k", "a")
			sweeper := isolatingSweeper(s, func(string) error {
				if visits.Add(1) < 3 {
					return fmt.Errorf("%w: %w", projected.ErrBehind, fair.ErrMore)
				}
				return nil
			})
			sweeper.Isolate = isolate

			sweep(t, sweeper)
			pass(time.Minute)

			assert.Equal(t, visits.Load(), want)
		})
	}
}

// While the view is down, its backoff spreads the retries of 200 keys over 40 seconds.
func TestOneSuccessEndsTheBackoffOfTheView(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		const keys = 200
		s := newStore()
		for i := range keys {
			s.add(fmt.Sprint(i), "a")
		}

		var healed atomic.Bool
		var successes atomic.Int32
		sweeper := isolatingSweeper(s, func(string) error {
			if !healed.Load() {
				return refused
			}
			successes.Add(1)
			return nil
		})
		sweeper.Every = schedule.Spaced(time.Second)
		sweeper.MaxBackoff = time.Second
		sweep(t, sweeper)
		pass(5 * time.Second)

		healed.Store(true)
		for waited := 0; successes.Load() == 0 && waited < 60; waited++ {
			pass(time.Second)
		}
		pass(2 * time.Second)

		assert.Equal(t, successes.Load(), keys)
	})
}
