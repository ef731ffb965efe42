package projected_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math"
	"runtime"
	"slices"
	"strings"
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

// sweep runs s in a goroutine of its own until the test stops it or ends, in a bubble. The pause
// between two rounds is a second unless s has another.
func sweep[K comparable](t *testing.T, s *projected.Sweeper[K, string]) (stop func()) {
	t.Helper()
	if _, set := s.Every.Start().Next(nil); !set {
		s.Every = schedule.Spaced(time.Second)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		assert.ErrorIs(t, s.Run(ctx), context.Canceled)
	})
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

// logOf makes s log from this level on, and returns the log.
func logOf(s *projected.Sweeper[string, string], level slog.Level) *bytes.Buffer {
	var log bytes.Buffer
	s.LogTo(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: level})))
	return &log
}

// notes collects what hooks are told. The test may read it at the same time.
type notes[T any] struct {
	mu  sync.Mutex
	all []T
}

func (n *notes[T]) add(v T) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.all = append(n.all, v)
}

func (n *notes[T]) list() []T {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.all)
}

func TestSweeperFinishesWhatIsPending(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		for i := range 20 {
			s.add(fmt.Sprint("k", i), "a", "b")
		}
		sweeper := projected.NewSweeper(perRow(0), s, (*store).PendingKeys)
		sweep(t, sweeper)
		arrange.AwaitFirstSweep()
		for i := range 20 {
			assert.EqualSlices(t, s.rows[fmt.Sprint("k", i)], []string{"a", "b"})
		}
		s.add("k3", "c")
		pass(time.Second)
		assert.EqualSlices(t, s.rows["k3"], []string{"a", "b", "c"})
	})
}

// later is an error that says how long to wait before the next try.
type later struct {
	error
	after time.Duration
}

func (l later) RetryAfter() time.Duration { return l.after }

// laterRace is a lost race that says so too.
type laterRace struct{ later }

func (laterRace) Conflict() bool { return true }

// The sweeper waits as long as errors ask for: those of a visit, of single rows, and of the
// listing.
func TestRetryHints_SweeperWaitsAsLongAsItIsAsked(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		fail map[string]error
		want []int // seconds
	}{
		"a visit":        {map[string]error{"missing": later{refused, 20 * time.Second}}, []int{0, 20, 40}},
		"a lost race":    {map[string]error{"missing": laterRace{later{refused, 20 * time.Second}}}, []int{0, 20, 40}},
		"one row of two": {map[string]error{"put a": later{refused, 20 * time.Second}, "put b": later{refused, 40 * time.Second}}, []int{0, 20, 40}},
		"the listing":    {map[string]error{"put a": refused, "pending": later{refused, 25 * time.Second}}, []int{0, 25, 50}},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			s := newStore()
			s.add("k", "a", "b")
			s.on = func(op string, _ int) error { return tt.fail[op] }
			list := func(s *store, ctx context.Context) iter.Seq2[string, error] {
				return func(yield func(string, error) bool) {
					for key, err := range s.PendingKeys(ctx) {
						if !yield(key, err) {
							return
						}
					}
					if err := tt.fail["pending"]; err != nil {
						yield("", err)
					}
				}
			}
			var visits notes[int]
			began := time.Now()
			sweeper := projected.NewSweeper(perRow(5), s, list)
			sweeper.MinBackoff, sweeper.MaxBackoff = time.Millisecond, 30*time.Second
			sweeper.OnVisit = func(string, projected.Projection[string], error) {
				visits.add(int(time.Since(began).Seconds()))
			}
			stop := sweep(t, sweeper)
			pass(65 * time.Second)
			stop()
			// Three visits are enough: after them the back-off may be longer than what the
			// error asks for.
			if got := visits.list(); len(got) < 3 || !slices.Equal(got[:3], tt.want) {
				t.Errorf("got visits at %v s, want %v", got, tt.want)
			}
		})
	}
}

// A key that stays pending backs off, for at most MaxBackoff. When it is done the back-off is
// forgotten.
func TestNoStarvedKeys_BackOff(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		s.add("k", "a")
		var healed atomic.Bool
		s.on = func(op string, _ int) error {
			if op == "put a" && !healed.Load() {
				return refused
			}
			return nil
		}
		var visited notes[time.Duration]
		began := time.Now()
		sweeper := projected.NewSweeper(perRow(5), s, (*store).PendingKeys)
		sweeper.MinBackoff, sweeper.MaxBackoff = 2*time.Second, 8*time.Second
		sweeper.OnVisit = func(string, projected.Projection[string], error) { visited.add(time.Since(began)) }
		sweep(t, sweeper)
		pass(time.Minute)
		visits := visited.list()
		for i := 1; i < len(visits); i++ {
			if pause := visits[i] - visits[i-1]; pause > 9*time.Second {
				t.Errorf("got a pause of %v between visits, want at most MaxBackoff and a round", pause)
			}
		}
		if n := len(visits); n < 6 || n > 18 { // Jitter shortens a pause by a half at most.
			t.Errorf("got visits at %v, want them to back off to 8 s", visits)
		}
		healed.Store(true)
		pass(9 * time.Second)
		s.add("k", "b") // It was done and is pending again, so its back-off begins from the shortest.
		before := len(visited.list())
		pass(time.Second)
		assert.Equal(t, len(visited.list())-before, 1)
	})
}

// A key that no sweeper takes for its own is late, and not forgotten.
func TestNoStarvedKeys_Share(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		s.add("mine", "a")
		s.add("nobody's", "a")
		sweeper := projected.NewSweeper(projected.WholeRecord(commit(0), record.pending, (*store).Project), s, (*store).PendingKeys)
		sweeper.Share = func(key string) bool { return key == "mine" }
		left := 0
		sweeper.OnRound = func(r projected.Round, _ error) { left += r.Left }
		stop := sweep(t, sweeper)
		pass(6500 * time.Millisecond)
		assert.EqualSlices(t, s.shown("mine"), []string{"a"})
		assert.EqualSlices(t, s.shown("nobody's"), nil) // After seven rounds.
		pass(time.Second)
		assert.EqualSlices(t, s.shown("nobody's"), []string{"a"}) // After eight.
		stop()
		if left != 7 {
			t.Errorf("got %d times left to others, want 7", left)
		}
	})
}

// A visit is not retried. The schedule of the fold is for calls only.
func TestVisitIsOneAttempt(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		s.add("k", "a")
		s.on = each("project", refused)
		sweep(t, projected.NewSweeper(whole(50), s, (*store).PendingKeys))
		arrange.AwaitFirstSweep()
		wantOps(t, s, "list", "read", "project")
	})
}

// Keys that can never be finished do not hide others, and each listing begins from the first
// key.
func TestNoStarvedKeys_HopelessKeysHideNobody(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		for i := range 10_000 {
			s.add(fmt.Sprintf("hopeless %05d", i), "x")
		}
		s.add("z healthy", "a")
		s.on = each("put x", refused)
		sweeper := projected.NewSweeper(perRow(0), s, (*store).PendingKeys)
		sweeper.MinBackoff, sweeper.MaxBackoff = time.Hour, time.Hour
		var rounds notes[projected.Round]
		sweeper.OnRound = func(r projected.Round, _ error) { rounds.add(r) }
		sweep(t, sweeper)
		pass(3500 * time.Millisecond)
		assert.EqualSlices(t, s.rows["z healthy"], []string{"a"})
		for _, r := range rounds.list()[1:] {
			if r.Listed != 10_000 {
				t.Errorf("got %d keys listed, want all 10000 every round", r.Listed)
			}
		}
	})
}

// A visit that never returns counts towards Concurrency, but delays neither the rounds nor other
// keys.
func TestHangingVisitDelaysNoRound(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		release := make(chan struct{})
		hanging := func(st *store, ctx context.Context, key string, r record) error {
			if key == "hangs" {
				<-release
			}
			return st.Project(ctx, key, r)
		}
		s.add("hangs", "a")
		sweeper := projected.NewSweeper(projected.WholeRecord(commit(0), record.pending, hanging), s, (*store).PendingKeys)
		sweeper.Concurrency = 2
		var rounds atomic.Int32
		sweeper.OnRound = func(r projected.Round, err error) {
			rounds.Add(1)
			if r.Running < 1 || err != nil {
				t.Errorf("got %+v, %v, want the hanging visit to run", r, err)
			}
		}
		sweep(t, sweeper)
		for i := range 5 {
			key := fmt.Sprint("k", i)
			s.add(key, "a")
			pass(time.Second)
			assert.EqualSlices(t, s.views[key], []string{"a"})
		}
		if rounds.Load() < 5 {
			t.Errorf("got %d rounds in 5 s, want one a second", rounds.Load())
		}
		close(release)
	})
}

func TestSweeperConcurrencyIsBounded(t *testing.T) {
	t.Parallel()
	for set, want := range map[int]int32{0: 8, 3: 3} {
		t.Run(fmt.Sprint(set), func(t *testing.T) {
			t.Parallel()
			atOnce(t, set, want)
		})
	}
}

// atOnce sweeps with this Concurrency, and wants so many visits at once.
func atOnce(t *testing.T, concurrency int, want int32) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore()
		var now atomic.Int32
		var running notes[int32]
		slow := func(st *store, ctx context.Context, key string, r record) error {
			running.add(now.Add(1))
			defer now.Add(-1)
			time.Sleep(time.Second)
			return st.Project(ctx, key, r)
		}
		for i := range 30 {
			s.add(fmt.Sprint(i), "a")
		}
		sweeper := projected.NewSweeper(projected.WholeRecord(commit(0), record.pending, slow), s, (*store).PendingKeys)
		sweeper.Concurrency = concurrency
		sweep(t, sweeper)
		pass(11 * time.Second)
		if most := slices.Max(running.list()); most != want || len(s.views) != 30 {
			t.Errorf("got %d at once and %d views, want %d and 30", most, len(s.views), want)
		}
	})
}

// By default a key backs off from a tenth of a second to a minute, each time shortened by a half at
// most.
func TestSweeperBackOffByDefault(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		s.add("k", "a")
		s.on = each("put a", refused)
		var visits notes[time.Time]
		sweeper := projected.NewSweeper(perRow(0), s, (*store).PendingKeys)
		sweeper.Every = schedule.Spaced(50 * time.Millisecond)
		sweeper.OnVisit = func(string, projected.Projection[string], error) { visits.add(time.Now()) }
		stop := sweep(t, sweeper)
		pass(5 * time.Minute)
		stop()
		all := visits.list()
		const round = 50 * time.Millisecond
		for i := 1; i < len(all); i++ {
			longest := min(100*time.Millisecond<<min(i-1, 20), time.Minute)
			if pause := all[i].Sub(all[i-1]); pause < longest/2 || pause > longest+round {
				t.Errorf("got a pause of %v before visit %d, want %v to %v", pause, i+1, longest/2, longest)
			}
		}
		if len(all) < 13 {
			t.Errorf("got %d visits in 5 minutes", len(all))
		}
	})
}

// No failure of a visit or of the listing ends the sweeper. Each is reported, and there is
// another try in a later round.
func TestSweepersSurvive_EveryFailure(t *testing.T) {
	t.Parallel()
	faults := map[string]func() error{
		"failure": func() error { return refused },
		"defect":  func() error { return errors.New("defect") },
		"panic":   func() error { panic("boom") },
		"goexit":  func() error { runtime.Goexit(); return nil },
	}
	for name, fault := range faults {
		for _, op := range []string{"list", "read", "project"} {
			assert.RunInBubble(t, name+" of "+op, func(t *testing.T) {
				s := newStore()
				s.add("k", "a")
				s.on = func(o string, n int) error {
					if o == op && n <= 2 {
						return fault()
					}
					return nil
				}
				var told notes[error]
				sweeper := projected.NewSweeper(whole(0), s, (*store).PendingKeys)
				sweeper.OnVisit = func(_ string, _ projected.Projection[string], err error) { told.add(err) }
				sweeper.OnRound = func(_ projected.Round, err error) {
					if err != nil {
						told.add(err)
					}
				}
				sweep(t, sweeper)
				pass(10 * time.Second)
				assert.EqualSlices(t, s.views["k"], []string{"a"})
				got := told.list()
				if len(got) != 3 || got[0] == nil || got[1] == nil || got[2] != nil {
					t.Errorf("was told %v, want two failures and a success", got)
				}
			})
		}
	}
}

// A hook that panics does not end the sweeper either. The next call of OnRound has the panic
// as its error.
func TestSweepersSurvive_PanickingHooks(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		s.add("k", "a")
		sweeper := projected.NewSweeper(whole(0), s, (*store).PendingKeys)
		var told notes[string]
		sweeper.OnVisit = func(string, projected.Projection[string], error) { panic("visit hook") }
		sweeper.OnRound = func(_ projected.Round, err error) {
			if err != nil {
				told.add(err.Error())
			}
			if len(told.list()) == 1 {
				panic("round hook")
			}
		}
		sweep(t, sweeper)
		pass(3 * time.Second)
		got := told.list()
		if len(got) < 2 || !strings.Contains(got[0], "visit hook") || !strings.Contains(got[1], "round hook") {
			t.Errorf("was told %q, want both hooks' panics", got)
		}
	})
}

// If a listing fails midway, the keys that it has yielded are visited, and no back-off is
// forgotten, because other keys may be pending all the same.
func TestFailedListingProvesNobodyAbsent(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		s.add("first", "a")
		s.add("hopeless", "x")
		s.on = script(refused, "put x 1", "put x 2", "put x 3")
		var whole atomic.Bool // whether the next listing is complete
		whole.Store(true)
		list := func(s *store, ctx context.Context) iter.Seq2[string, error] {
			if whole.Swap(false) {
				return s.PendingKeys(ctx)
			}
			return func(yield func(string, error) bool) { yield("", errors.New("page 1 is not to be had")) }
		}
		sweeper := projected.NewSweeper(perRow(0), s, list)
		sweeper.MinBackoff, sweeper.MaxBackoff = time.Hour, time.Hour
		var failed atomic.Int32
		sweeper.OnRound = func(_ projected.Round, err error) {
			if err != nil {
				failed.Add(1)
			}
		}
		var visited notes[string]
		sweeper.OnVisit = func(key string, _ projected.Projection[string], _ error) { visited.add(key) }
		sweep(t, sweeper)
		time.Sleep(5 * time.Second)
		whole.Store(true) // The sweeper must still know that the key that cannot be finished backs off.
		pass(time.Second)
		got := visited.list()
		if slices.Sort(got); !slices.Equal(got, []string{"first", "hopeless"}) || failed.Load() < 4 {
			t.Errorf("got visits %v and %d failed rounds, want one each, and 4", got, failed.Load())
		}
	})
}

// Keys that somebody else has finished are forgotten, and so is their back-off.
func TestFinishedElsewhereIsForgotten(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		s.add("k", "a")
		s.on = script(refused, "put a 1")
		var visits atomic.Int32
		sweeper := projected.NewSweeper(perRow(0), s, (*store).PendingKeys)
		sweeper.MinBackoff, sweeper.MaxBackoff = time.Hour, time.Hour
		sweeper.OnVisit = func(string, projected.Projection[string], error) { visits.Add(1) }
		sweep(t, sweeper)
		arrange.AwaitFirstSweep()
		mustResume(t, perRow(0).Provide(s).Resume, "k")
		time.Sleep(2 * time.Second)
		s.add("k", "b")
		pass(time.Second)
		if visits.Load() != 2 {
			t.Errorf("got %d visits, want a second at once when pending anew", visits.Load())
		}
	})
}

// Keys that somebody else has finished do not wait for a visit any more. All visits may be stuck,
// so it might never come.
func TestFinishedElsewhereDoesNotWait(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		release := make(chan struct{})
		hanging := func(*store, context.Context, string, record) error { <-release; return nil }
		sweeper := projected.NewSweeper(projected.WholeRecord(commit(0), record.pending, hanging), s, (*store).PendingKeys)
		sweeper.Concurrency = 1
		var waiting notes[int]
		sweeper.OnRound = func(r projected.Round, _ error) { waiting.add(r.Waiting) }
		for _, key := range []string{"a", "b", "c"} {
			s.add(key, "x")
		}
		sweep(t, sweeper)
		arrange.AwaitFirstSweep()
		mustResume(t, whole(0).Provide(s).Resume, "b")
		pass(time.Second)
		if got := waiting.list(); !slices.Equal(got, []int{2, 1}) {
			t.Errorf("got %v keys that wait, want 2 and then 1", got)
		}
		close(release)
	})
}

// Keys that cannot be used in a map are reported, and do not delay others.
func TestStrangeKeys(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		s.add("k", "a")
		list := func(*store, context.Context) iter.Seq2[any, error] {
			return func(yield func(any, error) bool) {
				_ = yield(math.NaN(), nil) && yield([]int{1}, nil) && yield("k", nil)
			}
		}
		w := projected.ProjectedWrite[*store, *storeError, any, string, string, record, string]{
			Pending: record.pending,
			Project: func(s *store, ctx context.Context, key any, r record) (projected.Projection[string], error) {
				return nil, s.Project(ctx, key.(string), r)
			},
		}
		w.Fold.ID, w.Fold.Step = ident, step
		w.Fold.Read = func(s *store, ctx context.Context, key any) (record, error) { return s.Read(ctx, key.(string)) }
		w.Fold.Write = func(*store, context.Context, any, record, record) (record, error) { return record{}, nil }
		sweeper := projected.NewSweeper(w, s, list)
		var told error
		sweeper.OnRound = func(_ projected.Round, err error) { told = err }
		sweep(t, sweeper)
		arrange.AwaitFirstSweep()
		assert.EqualSlices(t, s.views["k"], []string{"a"})
		if told == nil || !strings.Contains(told.Error(), "NaN") {
			t.Errorf("was told %v, want the key", told)
		}
	})
}

// The context of a visit ends after Timeout, so that another key can be visited if the store obeys
// it.
func TestVisitTimeout(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		s.add("k", "a")
		hanging := func(_ *store, ctx context.Context, _ string, _ record) error {
			<-ctx.Done()
			return ctx.Err()
		}
		sweeper := projected.NewSweeper(projected.WholeRecord(commit(0), record.pending, hanging), s, (*store).PendingKeys)
		sweeper.Timeout = 5 * time.Second
		var told error
		sweeper.OnVisit = func(_ string, _ projected.Projection[string], err error) { told = err }
		stop := sweep(t, sweeper)
		pass(6 * time.Second)
		if !errors.Is(told, context.DeadlineExceeded) {
			t.Errorf("was told %v, want the deadline", told)
		}
		told = nil
		time.Sleep(2 * time.Second) // The next visit is under way.
		stop()
		if told != nil {
			t.Errorf("was told %v of a visit that the end of Run cut short, want nothing", told)
		}
	})
}

// A schedule that has ended begins again. None makes a sweeper list without a pause, and none ends
// it.
func TestEvery(t *testing.T) {
	t.Parallel()
	second := schedule.Spaced(time.Second)
	calls := 0
	tests := map[string]struct {
		every       schedule.Schedule
		least, most int // the number of rounds in a minute
		told        string
	}{
		"zero":                {schedule.Schedule{}, 50, 75, ""},
		"ends":                {second.And(schedule.Once()), 60, 60, ""},
		"ends, with pauses":   {schedule.Durations(5*time.Second, 20*time.Second), 6, 6, ""}, // At 0, 5, 25, 30, 50 and 55 s.
		"ends at once later":  {second.While(func(error) bool { calls++; return calls < 10 }), 50, 75, ""},
		"ends without pauses": {schedule.Once(), 60, 1200, ""},
		"never pauses":        {schedule.Forever(), 60, 1200, ""},
		"panics":              {second.While(func(error) bool { panic("boom") }), 50, 75, "Every failed: panic: boom"},
		"exits":               {second.While(func(error) bool { runtime.Goexit(); return true }), 50, 75, "Every failed: projected: the store called runtime.Goexit"},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			rounds := 0
			sweeper := projected.NewSweeper(whole(0), newStore(), (*store).PendingKeys)
			sweeper.Every = tt.every
			sweeper.OnRound = func(_ projected.Round, err error) {
				rounds++
				if err == nil && tt.told != "" || err != nil && (tt.told == "" || !strings.Contains(err.Error(), tt.told)) {
					t.Errorf("was told %v, want %q", err, tt.told)
				}
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute-time.Millisecond)
			defer cancel()
			assert.ErrorIs(t, sweeper.Run(ctx), context.DeadlineExceeded)
			if rounds < tt.least || rounds > tt.most {
				t.Errorf("got %d rounds in a minute, want %d to %d", rounds, tt.least, tt.most)
			}
		})
	}
}

// If a sweeper finds a key between its commit and its projection, and is too late to project it,
// that is no failure: the key does not back off, and there is no warning in the log.
func TestLostRaceIsNoFailure(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		s.add("k", "a")
		s.on = func(op string, n int) error {
			if op == "project" && n <= 3 {
				s.add("k", fmt.Sprint(n)) // As if the next batch had been committed.
			}
			return nil
		}
		sweeper := projected.NewSweeper(whole(0), s, (*store).PendingKeys)
		sweeper.MinBackoff, sweeper.MaxBackoff = time.Hour, time.Hour
		log := logOf(sweeper, slog.LevelDebug)
		stop := sweep(t, sweeper)
		time.Sleep(3500 * time.Millisecond)
		stop()
		assert.EqualSlices(t, s.views["k"], []string{"a", "1", "2", "3"})
		if strings.Count(log.String(), `level=DEBUG msg="another write came before the sweep" key=k`) != 3 || strings.Contains(log.String(), "WARN") {
			t.Errorf("got the log\n%s\nwant three lost races at debug level, and no warning", log.String())
		}
	})
}

// OnRound is told what there is at the end of each listing, and every Timeout in between.
func TestRounds(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		for _, key := range []string{"a fails", "b hangs", "c hangs", "d waits", "e waits"} {
			s.add(key, "x")
		}
		release := make(chan struct{})
		project := func(_ *store, _ context.Context, key string, _ record) error {
			if key != "a fails" {
				<-release
			}
			return refused
		}
		var listings notes[context.Context]
		list := func(s *store, ctx context.Context) iter.Seq2[string, error] {
			listings.add(ctx)
			return func(yield func(string, error) bool) {
				for key, err := range s.PendingKeys(ctx) {
					time.Sleep(time.Second)
					if !yield(key, err) {
						return
					}
				}
				time.Sleep(time.Second)
			}
		}
		sweeper := projected.NewSweeper(projected.WholeRecord(commit(0), record.pending, project), s, list)
		sweeper.Concurrency, sweeper.Timeout, sweeper.Every = 2, 10*time.Second, schedule.Spaced(25*time.Second)
		sweeper.MinBackoff, sweeper.MaxBackoff = time.Hour, time.Hour
		var rounds notes[string]
		began := time.Now()
		sweeper.OnRound = func(r projected.Round, err error) {
			text := fmt.Sprintf("%v: meanwhile %v, listed %d, backing off %d, waiting %d, running %d", time.Since(began), r.Meanwhile, r.Listed, r.BackingOff, r.Waiting, r.Running)
			for _, stuck := range r.Stuck {
				text += fmt.Sprintf(", %v since %v", stuck.Key, stuck.Since.Sub(began))
			}
			rounds.add(text)
		}
		sweep(t, sweeper)
		pass(30 * time.Second)
		if listings.list()[0].Err() == nil {
			t.Error("the context of a listing goes on after it")
		}
		pass(8 * time.Second)
		assert.EqualSlices(t, rounds.list(), []string{
			"6s: meanwhile false, listed 5, backing off 0, waiting 2, running 2",
			"16s: meanwhile true, listed 5, backing off 0, waiting 2, running 2, b hangs since 2s, c hangs since 3s",
			"26s: meanwhile true, listed 5, backing off 0, waiting 2, running 2, b hangs since 2s, c hangs since 3s",
			"37s: meanwhile false, listed 5, backing off 1, waiting 2, running 2, b hangs since 2s, c hangs since 3s"})
		close(release)
	})
}

// The end of Run is nothing to warn of, whatever it cuts short.
func TestTheEndIsQuiet(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		s.add("k", "a")
		hanging := func(_ *store, ctx context.Context, _ string, _ record) error {
			<-ctx.Done()
			return ctx.Err()
		}
		list := func(_ *store, ctx context.Context) iter.Seq2[string, error] {
			return func(yield func(string, error) bool) {
				if yield("k", nil) {
					<-ctx.Done()
					yield("", ctx.Err())
				}
			}
		}
		sweeper := projected.NewSweeper(projected.WholeRecord(commit(0), record.pending, hanging), s, list)
		log := logOf(sweeper, slog.LevelInfo)
		stop := sweep(t, sweeper)
		time.Sleep(time.Second)
		stop()
		if log.Len() > 0 {
			t.Errorf("got the log\n%s\nwant nothing", log.String())
		}
	})
}

// A key is never visited twice at the same time, also if it is finished by somebody else and pending
// again meanwhile.
func TestVisitsOfAKeyDoNotOverlap(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		s.add("k", "a")
		release := make(chan struct{})
		var now, most atomic.Int32
		project := func(s *store, ctx context.Context, key string, r record) error {
			most.Store(max(most.Load(), now.Add(1)))
			defer now.Add(-1)
			<-release
			return s.Project(ctx, key, r)
		}
		stop := sweep(t, projected.NewSweeper(projected.WholeRecord(commit(0), record.pending, project), s, (*store).PendingKeys))
		synctest.Wait()
		mustResume(t, whole(0).Provide(s).Resume, "k")
		time.Sleep(3 * time.Second)
		s.add("k", "b")
		time.Sleep(3 * time.Second)
		close(release)
		time.Sleep(3 * time.Second)
		stop()
		assert.EqualSlices(t, s.shown("k"), []string{"a", "b"})
		if most.Load() != 1 {
			t.Errorf("got %d visits of a key at the same time", most.Load())
		}
	})
}

func TestSweeperRefusesNegativeFields(t *testing.T) {
	t.Parallel()
	for field, set := range map[string]func(*projected.Sweeper[string, string]){
		"Concurrency": func(s *projected.Sweeper[string, string]) { s.Concurrency = -1 },
		"Timeout":     func(s *projected.Sweeper[string, string]) { s.Timeout = -1 },
		"MinBackoff":  func(s *projected.Sweeper[string, string]) { s.MinBackoff = -1 },
		"MaxBackoff":  func(s *projected.Sweeper[string, string]) { s.MaxBackoff = -1 },
	} {
		s := projected.NewSweeper(whole(0), newStore(), (*store).PendingKeys)
		set(s)
		assert.Panics(t, field, func() { _ = s.Run(t.Context()) })
	}
}

func TestLogTo(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		s.add("k", "a")
		s.on = script(refused, "list 1", "put a 1", "read 2")
		sweeper := projected.NewSweeper(perRow(0), s, (*store).PendingKeys)
		out := logOf(sweeper, slog.LevelDebug)
		stop := sweep(t, sweeper)
		time.Sleep(10 * time.Second)
		stop()
		for _, want := range []string{
			`level=WARN msg="listing pending keys failed" listed=0 error=refused`,
			`level=INFO msg="still pending after a sweep" key=k entries=1 causes=map[a:refused]`,
			`level=WARN msg="sweeping failed" key=k error=refused`,
			`level=DEBUG msg=swept key=k`,
		} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("the log lacks %q:\n%s", want, out.String())
			}
		}
	})
}

func TestLogToRefusesNil(t *testing.T) {
	t.Parallel()
	assert.Panics(t, "LogTo: log is nil", func() { projected.NewSweeper(whole(0), newStore(), (*store).PendingKeys).LogTo(nil) })
}

// Run returns only when the visits that it has begun have returned.
func TestRunLeavesNothingBehind(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newStore()
		s.add("k", "a")
		visited := false
		s.on = func(op string, _ int) error {
			if op == "read" {
				time.Sleep(5 * time.Second) // It ignores its context.
				visited = true
			}
			return nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		err := projected.NewSweeper(perRow(0), s, (*store).PendingKeys).Run(ctx)
		if took := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || took != 5*time.Second || !visited {
			t.Errorf("got %v after %v, want the end of the context after the visit", err, took)
		}
	})
}
