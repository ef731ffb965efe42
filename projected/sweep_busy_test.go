package projected_test

import (
	"context"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// inBackground runs f until the test ends.
func inBackground(t *testing.T, f func(context.Context)) {
	var running sync.WaitGroup
	running.Go(func() { f(t.Context()) })
	t.Cleanup(running.Wait)
}

// sweepAsConfigured is [sweep] without a replacement for the default pauses. It returns the number of rounds so far.
func sweepAsConfigured(t *testing.T, sweeper *projected.Sweeper[string, string]) *atomic.Int64 {
	rounds := new(atomic.Int64)
	sweeper.OnRound = func(projected.Round, error) { rounds.Add(1) }
	inBackground(t, func(ctx context.Context) { _ = sweeper.Run(ctx) })
	return rounds
}

// wantRounds lets the time d pass, and checks how many rounds end in it.
func wantRounds(t *testing.T, rounds *atomic.Int64, d time.Duration, fewest, most int64) {
	t.Helper()
	before := rounds.Load()
	pass(d)

	if got := rounds.Load() - before; got < fewest || got > most {
		t.Errorf("got %d rounds in %v, want %d to %d", got, d, fewest, most)
	}
}

func listCurrent(_ context.Context, _ int, pending func() []string, yield func(string, error) bool) {
	yieldAll(pending(), 0, yield)
}

func listAndFail(_ context.Context, _ int, pending func() []string, yield func(string, error) bool) {
	if yieldAll(pending(), 0, yield) {
		yield("", refused)
	}
}

// besideAWriter makes each listing begin with a key that its writer projects before the sweeper can read it.
func besideAWriter(list lister) lister {
	return func(ctx context.Context, n int, pending func() []string, yield func(string, error) bool) {
		if yield("busy", nil) {
			list(ctx, n, pending, yield)
		}
	}
}

// listSlowly yields the keys d after it has read them.
func listSlowly(d time.Duration) lister {
	return func(ctx context.Context, _ int, pending func() []string, yield func(string, error) bool) {
		keys := pending()
		if schedule.Sleep(ctx, d) == nil {
			yieldAll(keys, 0, yield)
		}
	}
}

// listLagging yields the keys that were pending lag ago, as a secondary index does. It serves one sweeper, which must run
// until the test ends.
func listLagging(t *testing.T, lag time.Duration) lister {
	const step = 100 * time.Millisecond
	var history notes[[]string]

	return func(_ context.Context, n int, pending func() []string, yield func(string, error) bool) {
		if n == 0 {
			inBackground(t, func(ctx context.Context) {
				for schedule.Sleep(ctx, step) == nil {
					history.add(pending())
				}
			})
		}

		all := history.list()
		if then := len(all) - 1 - int(lag/step); then >= 0 {
			yieldAll(all[then], 0, yield)
		}
	}
}

func TestASweeperLeavesABusyStoreToItsWriters(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var busy atomic.Bool
		var list lister = func(_ context.Context, _ int, _ func() []string, yield func(string, error) bool) {
			if busy.Load() {
				yield("busy", nil)
			}
		}
		s := newStore()
		rounds := sweepAsConfigured(t, projected.NewSweeper(perRow(0), s, list.of(s)))
		wantRounds(t, rounds, time.Minute, 50, 76)

		busy.Store(true)
		pass(3 * time.Second)
		wantRounds(t, rounds, 2*time.Minute, 10, 16)

		// The last writer was met at most 12 s ago, and the last long pause ends at most 72 s after that meeting.
		busy.Store(false)
		wantRounds(t, rounds, 48*time.Second, 4, 7)
		pass(24 * time.Second)
		wantRounds(t, rounds, time.Minute, 50, 76)
	})
}

func TestSweepersThatKeepTheirPaceOnABusyStore(t *testing.T) {
	t.Parallel()
	type sweeper = projected.Sweeper[string, string]
	tests := map[string]struct {
		list      lister
		configure func(*sweeper)
	}{
		"with Every":                    {listCurrent, func(s *sweeper) { s.Every = schedule.Spaced(time.Second) }},
		"with an Every without a pause": {listCurrent, func(s *sweeper) { s.Every = schedule.Recurs(0) }},
		"with Share":                    {listCurrent, func(s *sweeper) { s.Share = func(string) bool { return true } }},
		"whose listings fail":           {listAndFail, func(*sweeper) {}},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			s := newStore()
			sweeper := projected.NewSweeper(perRow(0), s, besideAWriter(tt.list).of(s))
			tt.configure(sweeper)
			wantRounds(t, sweepAsConfigured(t, sweeper), time.Minute, 50, 76)
		})
	}
}

func TestASweeperOfLogsKeepsItsPaceOnABusyStore(t *testing.T) {
	onEmptyShelf(t, func(t *testing.T, s *shelf) {
		list := func(*shelf, context.Context) iter.Seq2[string, error] {
			return func(yield func(string, error) bool) { yield("busy", nil) }
		}
		wantRounds(t, sweepAsConfigured(t, projected.NewSweeper(stock, s, list)), time.Minute, 50, 76)
	})
}

func TestWakeIsImmediateOnABusyStore(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		sweeper := projected.NewSweeper(whole(0), s, besideAWriter(listCurrent).of(s))
		sweepAsConfigured(t, sweeper)
		pass(3 * time.Second)

		s.add("k", "a")
		sweeper.Wake("k")
		synctest.Wait()
		assert.EqualSlices(t, s.shown("k"), []string{"a"})
	})
}

func TestAWokenKeyThatIsNotPendingIsNoSignOfAWriter(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		sweeper := projected.NewSweeper(whole(0), newStore(), (*store).PendingKeys)
		rounds := sweepAsConfigured(t, sweeper)
		arrange.AwaitFirstSweep()

		sweeper.Wake("k")
		wantRounds(t, rounds, time.Minute, 50, 76)
	})
}

// The program only commits. A slow or lagging listing then yields keys that the sweeper itself has just projected.
func TestASweeperThatMakesAllProjectionsKeepsItsPace(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		list   func(*testing.T) lister
		fewest int64 // the rounds in two minutes
	}{
		"current":        {func(*testing.T) lister { return listCurrent }, 100},
		"failing":        {func(*testing.T) lister { return everyOther(listAndFail) }, 100},
		"slow":           {func(*testing.T) lister { return listSlowly(2 * time.Second) }, 37},
		"very slow":      {func(*testing.T) lister { return listSlowly(10 * time.Second) }, 10},
		"lagging":        {func(t *testing.T) lister { return listLagging(t, 2*time.Second) }, 100},
		"lagging by 7 s": {func(t *testing.T) lister { return listLagging(t, 7*time.Second) }, 100},
	}
	for name, tt := range tests {
		for _, wakes := range []bool{false, true} {
			assert.RunInBubble(t, fmt.Sprintf("%s, wakes %v", name, wakes), func(t *testing.T) {
				s := newStore()
				s.on = func(op string, _ int) error {
					if op == "project" {
						time.Sleep(1500 * time.Millisecond) // So a visit overlaps the next listing.
					}
					return nil
				}
				sweeper := projected.NewSweeper(whole(0), s, tt.list(t).of(s))
				rounds := sweepAsConfigured(t, sweeper)

				inBackground(t, func(ctx context.Context) {
					for n := 0; schedule.Sleep(ctx, 700*time.Millisecond) == nil; n++ {
						key := fmt.Sprint("k", n%30)
						s.add(key, fmt.Sprint(n))
						if wakes {
							sweeper.Wake(key)
						}
					}
				})

				wantRounds(t, rounds, 2*time.Minute, tt.fewest, 151)
				assert.Equal(t, len(s.shown("k0")) > 0, true)
			})
		}
	}
}

// A crash leaves an idle key pending, at each second of a long pause.
func TestRecoveryBesideBusyKeysIsBounded(t *testing.T) {
	t.Parallel()
	const pause = 12 * time.Second
	tests := map[string]struct {
		list  func(*testing.T) lister
		bound time.Duration
	}{
		"current": {func(*testing.T) lister { return listCurrent }, pause},
		"failing": {func(*testing.T) lister { return everyOther(listAndFail) }, pause},
		"slow":    {func(*testing.T) lister { return listSlowly(3 * time.Second) }, pause + 2*3*time.Second},
		"lagging": {func(t *testing.T) lister { return listLagging(t, 3*time.Second) }, pause + 3100*time.Millisecond},
	}
	for name, tt := range tests {
		for _, isolate := range []bool{false, true} {
			assert.RunInBubble(t, fmt.Sprintf("%s, Isolate %v", name, isolate), func(t *testing.T) {
				s := newStore()
				sweeper := projected.NewSweeper(whole(0), s, besideAWriter(tt.list(t)).of(s))
				sweeper.Isolate = isolate
				wantRounds(t, sweepAsConfigured(t, sweeper), 30*time.Second, 2, 10)

				var crashes sync.WaitGroup
				for n := range 40 {
					crashes.Go(func() {
						key := fmt.Sprint("idle", n)
						s.add(key, "a")
						time.Sleep(tt.bound)
						assert.EqualSlices(t, s.shown(key), []string{"a"})
					})
					time.Sleep(time.Second)
				}
				crashes.Wait()
			})
		}
	}
}
