package projected_test

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// A lister lists the pending keys, in a way of its own. n is the number of listings before.
type lister func(ctx context.Context, n int, pending func() []string, yield func(string, error) bool)

func (l lister) of(s *store) func(*store, context.Context) iter.Seq2[string, error] {
	n := -1
	pending := func() (keys []string) {
		for key := range s.PendingKeys(context.Background()) {
			keys = append(keys, key)
		}
		return keys
	}
	return func(_ *store, ctx context.Context) iter.Seq2[string, error] {
		n++
		return func(yield func(string, error) bool) { l(ctx, n, pending, yield) }
	}
}

// yieldAll yields keys, with a pause before each. It returns false if the sweeper wants no more.
func yieldAll(keys []string, pause time.Duration, yield func(string, error) bool) bool {
	for _, key := range keys {
		time.Sleep(pause)
		if !yield(key, nil) {
			return false
		}
	}
	return true
}

// everyOther returns a lister that is like l in every other listing, and complete in those between.
func everyOther(l lister) lister {
	return func(ctx context.Context, n int, pending func() []string, yield func(string, error) bool) {
		if n%2 == 0 {
			l(ctx, n, pending, yield)
		} else {
			yieldAll(pending(), 0, yield)
		}
	}
}

// tooMany is the number of keys after which a lister that would go on for ever stops, so that its
// test ends.
const tooMany = 100_000

// listers are the ways of listing, for a sweeper with a Timeout of 10 s.
var listers = map[string]lister{
	"slow": func(_ context.Context, _ int, pending func() []string, yield func(string, error) bool) {
		yieldAll(pending(), 9*time.Second, yield)
	},
	"endless": func(_ context.Context, _ int, pending func() []string, yield func(string, error) bool) {
		for i := 0; i < tooMany && yieldAll(pending(), time.Second, yield); i++ {
			time.Sleep(time.Second)
		}
	},
	"partial": func(_ context.Context, n int, pending func() []string, yield func(string, error) bool) {
		for i, key := range pending() {
			var err error
			if (i+n)%2 == 0 {
				key, err = "", refused
			}
			if !yield(key, err) {
				return
			}
		}
	},
	"with a slow page, quiet when cut off": func(ctx context.Context, _ int, pending func() []string, yield func(string, error) bool) {
		keys := pending()
		if yieldAll(keys[:1], 0, yield) && schedule.Sleep(ctx, 45*time.Second) == nil {
			yieldAll(keys[1:], 0, yield)
		}
	},
	"with a slow page, panics when cut off": func(ctx context.Context, _ int, pending func() []string, yield func(string, error) bool) {
		if err := schedule.Sleep(ctx, 45*time.Second); err != nil {
			panic(err)
		}
		yieldAll(pending(), 0, yield)
	},
	"with a slow page, deaf": func(_ context.Context, _ int, pending func() []string, yield func(string, error) bool) {
		time.Sleep(45 * time.Second)
		yieldAll(pending(), 0, yield)
	},
	"hanging": everyOther(func(ctx context.Context, _ int, _ func() []string, _ func(string, error) bool) { <-ctx.Done() }),
	"endless in errors": everyOther(func(_ context.Context, _ int, _ func() []string, yield func(string, error) bool) {
		for i := 0; i < tooMany && yield("", refused); i++ {
			time.Sleep(time.Second)
		}
	}),
	"panicking": everyOther(func(context.Context, int, func() []string, func(string, error) bool) { panic("boom") }),
	"exiting":   everyOther(func(context.Context, int, func() []string, func(string, error) bool) { runtime.Goexit() }),
}

// Laws NoStarvedKeys and SweepersSurvive: whatever the listings are like, every key is visited, keys that
// back off are not visited before their time, and nothing ends the sweeper but its context.
func TestNoStarvedKeys_Listers(t *testing.T) {
	t.Parallel()
	for name, list := range listers {
		assert.RunInBubble(t, name, func(t *testing.T) {
			s := newStore()
			for _, key := range []string{"a hopeless", "m hopeless", "z hopeless"} {
				s.add(key, "x")
			}
			s.on = each("put x", refused)
			var hopeless notes[time.Time] // the visits of the last of them
			sweeper := projected.NewSweeper(perRow(0), s, list.of(s))
			sweeper.Timeout, sweeper.MinBackoff, sweeper.MaxBackoff = 10*time.Second, 10*time.Minute, 10*time.Minute
			sweeper.OnVisit = func(key string, _ projected.Projection[string], _ error) {
				if key == "z hopeless" {
					hopeless.add(time.Now())
				}
			}
			stop := sweep(t, sweeper)
			for i := range 12 {
				keys := []string{"a", fmt.Sprint("m", i), "z"}
				for _, key := range keys {
					s.add(key, fmt.Sprint(i))
				}
				pass(10 * time.Minute)
				for _, key := range keys {
					if !slices.Contains(s.rows[key], fmt.Sprint(i)) {
						t.Errorf("%s is still pending after 10 minutes", key)
					}
				}
			}
			stopped := time.Now()
			stop()
			if took := time.Since(stopped); took > time.Minute {
				t.Errorf("Run went on for %v after the end of its context", took)
			}
			visits := hopeless.list()
			for i := 1; i < len(visits); i++ {
				if pause := visits[i].Sub(visits[i-1]); pause < 5*time.Minute || pause > 20*time.Minute {
					t.Errorf("got a pause of %v between visits of a key that backs off for 10 minutes", pause)
				}
			}
			if len(visits) < 6 {
				t.Errorf("got %d visits of a hopeless key in two hours", len(visits))
			}
		})
	}
}

// A listing may take as long as it likes while keys come, and is complete.
func TestSweepersSurvive_ASlowListingIsComplete(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		for i := range 5 {
			s.add(fmt.Sprint("k", i), "x")
		}
		sweeper := projected.NewSweeper(perRow(0), s, listers["slow"].of(s))
		sweeper.Timeout, sweeper.Every = 10*time.Second, schedule.Spaced(time.Hour)
		var rounds notes[string]
		sweeper.OnRound = func(r projected.Round, err error) {
			if !r.Meanwhile {
				rounds.add(fmt.Sprint(r.Listed, err))
			}
		}
		stop := sweep(t, sweeper)
		time.Sleep(46 * time.Second)
		stop()
		assert.EqualSlices(t, rounds.list(), []string{"5 <nil>"})
	})
}

// Keys that somebody else has finished are forgotten even if no listing is ever complete. When
// such a key is pending again its back-off begins from the shortest.
func TestNoStarvedKeys_MemoryGoesWithoutWholeListings(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"partial", "endless"} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			s := newStore()
			s.add("another", "x")
			s.add("k", "x")
			healed := false
			s.on = func(op string, _ int) error {
				if op == "put x" && !healed || op == "put y" {
					return refused
				}
				return nil
			}
			var visits notes[time.Time]
			sweeper := projected.NewSweeper(perRow(0), s, listers[name].of(s))
			sweeper.Timeout, sweeper.MinBackoff, sweeper.MaxBackoff = 10*time.Second, time.Second, 10*time.Minute
			sweeper.OnVisit = func(key string, _ projected.Projection[string], _ error) {
				if key == "k" {
					visits.add(time.Now())
				}
			}
			sweep(t, sweeper)
			pass(time.Hour)
			healed = true
			mustResume(t, perRow(0).Provide(s).Resume, "k")
			pass(21 * time.Minute)
			before := len(visits.list())
			s.add("k", "y")
			pass(time.Minute)
			if got := len(visits.list()) - before; got < 3 {
				t.Errorf("got %d visits in the first minute of a new failure, want its back-off to begin from nothing", got)
			}
		})
	}
}

// With a context that has ended, nothing is listed and no key is visited.
func TestEndedContextListsNothing(t *testing.T) {
	t.Parallel()
	s := newStore()
	s.add("k", "a")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	assert.ErrorIs(t, projected.NewSweeper(whole(0), s, (*store).PendingKeys).Run(ctx), context.Canceled)
	wantOps(t, s)
}

// A visit or a listing that hangs is reported within twice the Timeout, and then every
// Timeout, even if nothing else happens any more. It is logged once.
func TestSweepersSurvive_WhatHangsIsTold(t *testing.T) {
	t.Parallel()
	whole := func(_ context.Context, _ int, pending func() []string, yield func(string, error) bool) {
		yieldAll(pending(), time.Second, yield)
	}
	deaf := func(_ context.Context, _ int, _ func() []string, yield func(string, error) bool) {
		yieldAll([]string{"k0", "k0"}, time.Second, yield)
		time.Sleep(time.Hour)
	}
	tests := map[string]struct {
		list  lister
		every time.Duration
		ended bool // The context ends before anything is stuck.
		want  string
	}{
		"visits in all places":       {whole, time.Second, false, "[k0 k1]"},
		"visits in an endless round": {listers["endless"], time.Second, false, "[k0 k1]"},
		"visits in a long pause":     {whole, time.Hour, false, "[k0 k1]"},
		"visits after the end":       {whole, time.Second, true, "[k0 k1]"},
		"the listing":                {deaf, time.Second, false, "[k0 <nil>]"},
		"the listing after the end":  {deaf, time.Second, true, "[k0 <nil>]"},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			s := newStore()
			for _, key := range []string{"k0", "k1", "k2"} {
				s.add(key, "a")
			}
			release := make(chan struct{})
			hanging := func(*store, context.Context, string, record) error { <-release; return nil }
			sweeper := projected.NewSweeper(projected.WholeRecord(commit(0), record.pending, hanging), s, tt.list.of(s))
			sweeper.Timeout, sweeper.Concurrency = 10*time.Second, 2
			log := logOf(sweeper, slog.LevelInfo)
			logs := sweeper.OnRound
			var told notes[time.Duration] // when everything that hangs was reported
			began := time.Now()
			sweeper.OnRound = func(r projected.Round, err error) {
				logs(r, err)
				var keys []any
				for _, stuck := range r.Stuck {
					keys = append(keys, stuck.Key)
				}
				if fmt.Sprint(keys) == tt.want {
					told.add(time.Since(began))
				}
			}
			sweeper.Every = schedule.Spaced(tt.every)
			stop := sweep(t, sweeper)
			time.Sleep(4500 * time.Millisecond)
			stopped := make(chan struct{})
			if tt.ended {
				go func() { defer close(stopped); stop() }()
			}
			pass(time.Minute)
			last := time.Duration(0)
			for _, at := range append(told.list(), time.Since(began)) {
				if at-last > 22*time.Second {
					t.Errorf("nothing was said of what hangs from %v to %v", last, at)
				}
				last = at
			}
			close(release)
			if tt.ended {
				<-stopped
			} else {
				stop()
			}
			if n := strings.Count(log.String(), "is stuck"); n != 2 {
				t.Errorf("got %d lines in the log, want one for each that hangs:\n%s", n, log.String())
			}
			visits, listings := strings.Count(log.String(), `msg="a visit is stuck" key=k`), strings.Count(log.String(), `msg="listing pending keys is stuck" for=`)
			if visits != strings.Count(tt.want, "k") || listings != strings.Count(tt.want, "<nil>") {
				t.Errorf("got %d visits and %d listings in the log, want %s", visits, listings, tt.want)
			}
		})
	}
}
