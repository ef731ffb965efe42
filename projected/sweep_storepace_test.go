package projected_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/callctx"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

var errBilledDown = errors.New("down")

// billed is a store whose listings report pauses, as those of S3 do. It counts its listings and projections.
type billed struct {
	backends.ViewStore[string, int]
	pauses []time.Duration

	listings, projections       atomic.Int64
	badListings, badProjections atomic.Int64 // So many of the first ones fail.
	projectionErr               error
	afterProjection             func()

	write   projected.ProjectedWrite[*billed, *backends.Error, string, string, string, backends.Record[int], int]
	sweeper *projected.Sweeper[string, string]
}

func newBilled() *billed {
	s := &billed{
		ViewStore: memory.New[string](func(n int) int { return n }),
		pauses:    []time.Duration{time.Minute}, projectionErr: errBilledDown, afterProjection: func() {},
	}

	step := backends.Step(func(n int, _ string) (int, int, bool) { return n + 1, n + 1, true })
	commit := fold.New[*backends.Error](func(id string) string { return id }, (*billed).Read, step, (*billed).Commit, schedule.Recurs(0))
	s.write = projected.WholeRecord(commit, backends.Record[int].Pending, (*billed).project)
	s.sweeper = projected.NewSweeper(s.write, s, (*billed).list)
	return s
}

func (s *billed) project(ctx context.Context, key string, record backends.Record[int]) error {
	if s.projections.Add(1) <= s.badProjections.Load() {
		return s.projectionErr
	}

	defer s.afterProjection()
	return s.Project(ctx, key, record)
}

func (s *billed) list(ctx context.Context) iter.Seq2[string, error] {
	for _, pause := range s.pauses {
		callctx.ReportPause(ctx, pause)
	}

	if s.listings.Add(1) <= s.badListings.Load() {
		return func(yield func(string, error) bool) { yield("", errBilledDown) }
	}
	return s.PendingKeys(ctx)
}

// sweepFor starts the sweeper, which runs until the test ends, and waits for d.
func (s *billed) sweepFor(t *testing.T, d time.Duration) {
	var running sync.WaitGroup
	running.Go(func() { _ = s.sweeper.Run(t.Context()) })
	t.Cleanup(running.Wait)
	time.Sleep(d)
}

// commitOnly leaves key pending, as a crash does.
func (s *billed) commitOnly(t *testing.T, key string) {
	assert.NoError(t, assert.Err(s.write.Fold.Provide(s).Call(t.Context(), key, []string{"a"})))
}

// call runs a batch, and returns its status.
func (s *billed) call(t *testing.T, key string) projected.Status {
	return assert.Value(s.write.Provide(s).Call(t.Context(), key, []string{"a"}))[0].Status
}

func (s *billed) want(t *testing.T, pending int, listings int64) {
	t.Helper()

	got := 0
	for range s.PendingKeys(t.Context()) {
		got++
	}
	if got != pending || s.listings.Load() != listings {
		t.Errorf("got %d pending keys after %d listings, want %d after %d", got, s.listings.Load(), pending, listings)
	}
}

func wantCountIn(t *testing.T, count *atomic.Int64, least, most int64) {
	t.Helper()
	if got := count.Load(); got < least || got > most {
		t.Errorf("got %d, want %d to %d", got, least, most)
	}
}

func TestTheStoresPaceIsTheDefaultOfEvery(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		pauses      []time.Duration
		every       schedule.Schedule
		least, most int64
	}{
		"a pace":            {pauses: []time.Duration{time.Minute}, least: 9, most: 11},
		"no pace":           {pauses: []time.Duration{0}, least: 500, most: 750},
		"no report":         {least: 500, most: 750},
		"a faster store":    {pauses: []time.Duration{time.Minute, 0}, least: 500, most: 750},
		"a slower store":    {pauses: []time.Duration{0, time.Minute}, least: 500, most: 750},
		"a shorter Every":   {pauses: []time.Duration{time.Minute}, every: schedule.Spaced(7 * time.Second), least: 86, most: 86},
		"a longer Every":    {pauses: []time.Duration{time.Minute}, every: schedule.Spaced(time.Hour), least: 1, most: 1},
		"two stores' paces": {pauses: []time.Duration{time.Hour, time.Minute}, least: 9, most: 11},
	}

	for name, test := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			s := newBilled()
			s.pauses, s.sweeper.Every = test.pauses, test.every

			s.sweepFor(t, 10*time.Minute)
			wantCountIn(t, &s.listings, test.least, test.most)
			assert.NoError(t, s.sweeper.Health())
		})
	}
}

func TestAtAStoresPaceOneListingRepairsABacklog(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newBilled()
		for n := range 3000 {
			s.commitOnly(t, fmt.Sprint(n))
		}

		s.sweepFor(t, time.Second)
		s.want(t, 0, 1)
	})
}

func TestAtAStoresPaceOnlyAnUnknownKeyWaitsForAListing(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newBilled()
		s.sweepFor(t, time.Second)

		s.commitOnly(t, "crashed")
		s.commitOnly(t, "woken")
		s.sweeper.Wake("woken")
		time.Sleep(time.Millisecond)
		s.want(t, 1, 1)

		time.Sleep(72 * time.Second)
		s.want(t, 0, 2)
	})
}

func TestAtAStoresPaceAVisitIsRetriedWithoutAListing(t *testing.T) {
	t.Parallel()
	for _, err := range []error{errBilledDown, projected.ErrBehind} {
		assert.RunInBubble(t, err.Error(), func(t *testing.T) {
			s := newBilled()
			s.projectionErr = err
			s.badProjections.Store(3)
			s.commitOnly(t, "k")

			// Each interim report would forget a key that is as stale as this one.
			s.sweeper.MinBackoff, s.sweeper.MaxBackoff, s.sweeper.Timeout = time.Millisecond, time.Millisecond, 100*time.Millisecond

			s.sweepFor(t, 20*time.Second)
			s.want(t, 0, 1)
		})
	}
}

func TestAtAStoresPaceABadRecordBacksOffAndCausesNoListing(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newBilled()
		s.badProjections.Store(1000)
		s.commitOnly(t, "k")

		s.sweepFor(t, 10*time.Minute)
		wantCountIn(t, &s.listings, 9, 11)
		wantCountIn(t, &s.projections, 14, 17) // Seven, and then one for each listing.
	})
}

func TestAtAStoresPaceAConflictIsLeftToItsWriter(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newBilled()
		s.projectionErr = &backends.Error{Class: backends.ErrConflict}
		s.badProjections.Store(1000)
		s.commitOnly(t, "k")

		s.sweepFor(t, 50*time.Second)
		assert.Equal(t, s.projections.Load(), 1)
	})
}

// pausingConflict is a conflict that asks for a pause.
type pausingConflict struct{}

func (pausingConflict) Error() string             { return "busy" }
func (pausingConflict) Unwrap() error             { return &backends.Error{Class: backends.ErrConflict} }
func (pausingConflict) RetryAfter() time.Duration { return 5 * time.Second }

func TestAtAStoresPaceAWakeInBackoffIsKept(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newBilled()
		s.projectionErr = pausingConflict{}
		s.badProjections.Store(1)
		s.commitOnly(t, "k")
		s.sweepFor(t, time.Second)

		s.sweeper.Wake("k")
		time.Sleep(3 * time.Second)
		s.want(t, 1, 1)

		time.Sleep(3 * time.Second)
		s.want(t, 0, 1)
	})
}

func TestAtAStoresPaceAParkedRecordIsNotRetried(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newBilled()
		s.projectionErr = failure.New("bad")
		s.badProjections.Store(1000)
		s.commitOnly(t, "k")

		type parker = backends.Parker[string, int]
		write := s.write.Parking(backends.Record[int].Refusal,
			func(s *billed, ctx context.Context, key string, read backends.Record[int], refusal backends.Refusal) error {
				return s.ViewStore.(parker).Refuse(ctx, key, read, refusal)
			},
			func(s *billed, ctx context.Context) (backends.Lag, error) { return s.ViewStore.(parker).Lag(ctx) })
		s.sweeper = projected.NewSweeper(write, s, (*billed).list)
		s.sweeper.Park.Tries = 3

		s.sweepFor(t, 50*time.Second)
		s.want(t, 0, 1)
		assert.Equal(t, s.projections.Load(), 3)
	})
}

func TestAtAStoresPaceAwaitGetsWhatABatchHasLeftPending(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newBilled()
		s.badProjections.Store(1)
		s.sweepFor(t, time.Second)
		assert.Equal(t, s.call(t, "k"), projected.Committed)

		write := s.write
		write.Find = func(_ *billed, _ context.Context, _ string, record backends.Record[int], _ string) (projected.Status, error) {
			if record.Pending() {
				return projected.Committed, nil
			}
			return projected.Projected, nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()

		assert.Equal(t, assert.Value(write.Provide(s).Await(ctx, "k", "a")), projected.Projected)
		s.want(t, 0, 1)
	})
}

func TestAtAStoresPaceABatchMayFailAtTheEndOfAVisit(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newBilled()
		s.afterProjection = sync.OnceFunc(func() {
			s.badProjections.Store(2)
			assert.Equal(t, s.call(t, "k"), projected.Committed)
		})
		s.commitOnly(t, "k")

		s.sweepFor(t, 2*time.Second)
		s.want(t, 0, 1)
		assert.Equal(t, s.projections.Load(), 3)
	})
}

func TestAtAStoresPaceABatchOfAnotherStoreCausesNoVisit(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s, other := newBilled(), newBilled()
		other.write = s.write
		other.badProjections.Store(1)
		s.sweepFor(t, time.Second)

		s.commitOnly(t, "k")
		assert.Equal(t, other.call(t, "k"), projected.Committed)
		time.Sleep(50 * time.Second)
		s.want(t, 1, 1)
	})
}

func TestAtAStoresPaceAFailedListingIsRepeatedSoon(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newBilled()
		s.badListings.Store(1)
		s.commitOnly(t, "k")

		s.sweepFor(t, 2*time.Second)
		s.want(t, 0, 2)
		assert.NoError(t, s.sweeper.Health())

		// An error that stays costs six more listings, until the pause has grown to the store's.
		s.badListings.Store(1000)
		time.Sleep(10 * time.Minute)
		wantCountIn(t, &s.listings, 14, 19)
	})
}

func TestAtAStoresPaceEverySecondListingIgnoresShare(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newBilled()
		s.sweeper.Share = func(string) bool { return false }
		s.commitOnly(t, "k")

		s.sweepFor(t, 50*time.Second)
		s.want(t, 1, 1)

		time.Sleep(30 * time.Second)
		s.want(t, 0, 2)
	})
}
