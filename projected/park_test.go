package projected_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type page = backends.Record[[]string]

// gallery is a store whose view can refuse records.
type gallery struct {
	*memory.Store[string, []string, []string]
	mu    sync.Mutex
	tries int                                                              // guarded by mu; the projections so far
	fail  func(record page) (left projected.Projection[string], err error) // guarded by mu; nil if none fails
}

func newGallery(fail func(page) (projected.Projection[string], error)) *gallery {
	return &gallery{Store: memory.New[string](slices.Clone[[]string]), fail: fail}
}

// always fails as a whole with err.
func always(err error) func(page) (projected.Projection[string], error) {
	return func(page) (projected.Projection[string], error) { return nil, err }
}

func (g *gallery) project(ctx context.Context, key string, record page) (projected.Projection[string], error) {
	g.mu.Lock()
	g.tries++
	fail := g.fail
	g.mu.Unlock()
	if fail != nil {
		if left, err := fail(record); len(left) > 0 || err != nil {
			return left, err
		}
	}
	return nil, g.Store.Project(ctx, key, record)
}

// mend lets projections succeed from now on.
func (g *gallery) mend() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.fail = nil
}

// tried returns the number of projections since it was last asked.
func (g *gallery) tried() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	defer func() { g.tries = 0 }()
	return g.tries
}

var hang = projected.New(
	fold.New[error](ident, (*gallery).Read, backends.Step(func(body []string, input string) ([]string, string, bool) {
		return append(slices.Clip(body), input), input, !slices.Contains(body, input)
	}), (*gallery).Commit, schedule.Recurs(6)),
	page.Pending, (*gallery).project).Parking(page.Refusal, (*gallery).Refuse, (*gallery).Lag)

// mustHang commits an input, and returns how far it has come.
func mustHang(t *testing.T, g *gallery, input string) projected.Status {
	t.Helper()
	outcomes := mustCall(t, hang.Provide(g).Call, "k", []string{input})
	return outcomes[0].Status
}

func refusalOf(t *testing.T, g *gallery) backends.Refusal {
	t.Helper()
	record, err := g.Read(t.Context(), "k")
	assert.Must(t, err)
	return record.Refusal()
}

var errFrame = failure.New("no frame is large enough")

// Only the whole budget parks a key, only with failures that count, and by default nothing
// does. A visit each second takes from 0.
func TestParkingBudget_MustBeUsedUp(t *testing.T) {
	t.Parallel()
	outage := errors.New("the view is down")
	lost := &backends.Error{Op: "project", Class: backends.ErrConflict}
	some := func(causes ...error) func(page) (projected.Projection[string], error) {
		return func(page) (projected.Projection[string], error) {
			left := projected.Projection[string]{}
			for i, cause := range causes {
				left[fmt.Sprint(i)] = cause
			}
			return left, nil
		}
	}
	tests := map[string]struct {
		park   projected.Park
		fail   func(page) (projected.Projection[string], error)
		visits int // until it is parked, 0 for ever
		counts int // in the store, after a minute
	}{
		"no budget":                       {projected.Park{}, always(errFrame), 0, 0},
		"tries":                           {projected.Park{Tries: 3}, always(errFrame), 3, 3},
		"age":                             {projected.Park{Age: 10 * time.Second}, always(errFrame), 11, 11},
		"more tries than age":             {projected.Park{Tries: 20, Age: 10 * time.Second}, always(errFrame), 20, 20},
		"more age than tries":             {projected.Park{Tries: 3, Age: 9500 * time.Millisecond}, always(errFrame), 11, 11},
		"an outage":                       {projected.Park{Tries: 3}, always(outage), 0, 0},
		"an outage that counts":           {projected.Park{Tries: 3, Counts: func(err error) bool { return errors.Is(err, outage) }}, always(outage), 3, 3},
		"a permanent one that counts not": {projected.Park{Tries: 3, Counts: func(err error) bool { return errors.Is(err, outage) }}, always(errFrame), 0, 0},
		"lost races":                      {projected.Park{Tries: 3, Counts: func(error) bool { return true }}, always(lost), 0, 0},
		"a view that comes further":       {projected.Park{Tries: 3, Counts: func(error) bool { return true }}, always(projected.ErrBehind), 0, 0},
		"a panic":                         {projected.Park{Tries: 3}, func(page) (projected.Projection[string], error) { panic("no frame") }, 3, 3},
		"all entries":                     {projected.Park{Tries: 3}, some(errFrame, errFrame), 3, 3},
		"one entry of two":                {projected.Park{Tries: 3}, some(errFrame, outage), 0, 0},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			g := newGallery(tt.fail)
			assert.Must(t, assert.Err(g.Commit(t.Context(), "k", page{}, page{Body: []string{"a"}, Behind: true})))
			var rounds notes[projected.Round]
			var visits notes[error]
			sweeper := projected.NewSweeper(hang, g, (*gallery).PendingKeys)
			sweeper.Park, sweeper.MinBackoff, sweeper.MaxBackoff = tt.park, time.Millisecond, time.Millisecond
			sweeper.OnRound = func(round projected.Round, _ error) { rounds.add(round) }
			sweeper.OnVisit = func(_ string, left projected.Projection[string], err error) {
				if visits.add(err); len(left) == 0 && err == nil {
					t.Error("a visit that failed was told as a success")
				}
			}
			stop := sweep(t, sweeper)
			time.Sleep(time.Minute - time.Millisecond)
			stop()
			want, parked := 60, int64(0)
			if tt.visits > 0 {
				want, parked = tt.visits, 1
			}
			told := slices.IndexFunc(visits.list(), func(err error) bool { return errors.Is(err, projected.ErrParked) })
			if got := g.tried(); got != want || told != tt.visits-1 {
				t.Errorf("got %d visits, and number %d parked the key, want %d and %d", got, told+1, want, tt.visits)
			}
			if r := refusalOf(t, g); r.Tries != tt.counts || r.Parked != (parked == 1) || (r.Cause == "") != (tt.counts == 0) {
				t.Errorf("got %+v, want %d counted", r, tt.counts)
			}
			if all := rounds.list(); all[len(all)-1].Parked != parked || all[0].Parked != 0 {
				t.Errorf("got rounds %+v, want %d parked in the end", all, parked)
			}
		})
	}
}

// A key is not parked for what its view made of an older record.
func TestParkingBudget_AnotherWriteComesFirst(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var g *gallery
		g = newGallery(func(record page) (projected.Projection[string], error) {
			if len(record.Body) == 1 {
				assert.NoError(t, assert.Err(g.Commit(context.Background(), "k", record, page{Body: []string{"a", "b"}, Behind: true})))
				return nil, errFrame
			}
			return nil, nil
		})
		assert.Must(t, assert.Err(g.Commit(t.Context(), "k", page{}, page{Body: []string{"a"}, Behind: true})))
		sweeper := projected.NewSweeper(hang, g, (*gallery).PendingKeys)
		sweeper.Park.Tries = 1
		stop := sweep(t, sweeper)
		time.Sleep(time.Minute)
		stop()
		if view, _, err := g.View(t.Context(), "k"); len(view) != 2 || err != nil {
			t.Errorf("got the view %v, %v, want both entries", view, err)
		}
	})
}

// A parked key is tried again after a commit, once by the call and once by a sweeper, and after
// Unpark. Nothing is remembered of it when it is shown.
func TestParkingLosesNothing_TriedAgain(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		g := newGallery(always(errFrame))
		sweeper := projected.NewSweeper(hang, g, (*gallery).PendingKeys)
		sweeper.Park.Tries = 3
		log := logOf(sweeper, slog.LevelInfo)
		stop := sweep(t, sweeper)
		defer stop()
		want := func(what string, tries, counted int, parked bool) {
			t.Helper()
			pass(time.Minute)
			if got, r := g.tried(), refusalOf(t, g); got != tries || r.Tries != counted || r.Parked != parked {
				t.Errorf("%s: got %d tries, and %+v, want %d, and %d counted", what, got, r, tries, counted)
			}
		}
		mustHang(t, g, "a")
		want("refused", 1+3, 3, true)
		if got := strings.Count(log.String(), `msg="parked a key" key=k`); got != 1 {
			t.Errorf("got it logged %d times, want once:\n%s", got, log.String())
		}
		mustHang(t, g, "b")
		want("committed to", 1+1, 4, true)
		assert.Must(t, g.Unpark(t.Context(), "k"))
		want("unparked", 3, 3, true)
		g.mend()
		want("mended", 0, 3, true)
		assert.Must(t, g.Unpark(t.Context(), "k"))
		want("mended and unparked", 1, 0, false)
		if lag, err := g.Lag(t.Context()); lag != (backends.Lag{}) || err != nil {
			t.Errorf("got %+v, %v, want nothing pending and nothing parked", lag, err)
		}
	})
}

// A call tries the projection of a record that was refused before once, and that of others as
// often as its schedule says. If it succeeds the record is like any other.
func TestParkingLosesNothing_CallsTryOnce(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		slow := errors.New("the frame maker is slow")
		g := newGallery(always(slow))
		want := func(what, input string, status projected.Status, tries int) {
			t.Helper()
			if got := mustHang(t, g, input); got != status {
				t.Errorf("%s: got %v, want %v", what, got, status)
			}
			if got := g.tried(); got != tries {
				t.Errorf("%s: got %d projections, want %d", what, got, tries)
			}
		}
		want("never refused", "a", projected.Committed, 1+7)
		sweeper := projected.NewSweeper(hang, g, (*gallery).PendingKeys)
		sweeper.Park = projected.Park{Tries: 1, Counts: func(err error) bool { return errors.Is(err, slow) }}
		stop := sweep(t, sweeper)
		time.Sleep(time.Minute)
		stop()
		g.tried()
		want("parked", "b", projected.Committed, 1)
		want("a replay", "b", projected.Committed, 1)
		g.mend()
		want("mended", "c", projected.Projected, 1)
		g.mu.Lock()
		g.fail = always(slow)
		g.mu.Unlock()
		want("refused later", "d", projected.Committed, 1+7)
	})
}

// Laws ParkingBudget and ParkingLosesNothing: of a log each entry is parked that the view has left
// out, and the others are shown.
func TestParkingBudget_ParkedEntries(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		s := newShelf(t)
		store := s.ledger.(*memory.LogStore[string, int, string, int])
		tries := map[int64]int{}
		refuse := func(row backends.At[string, int]) error {
			if tries[row.Pos]++; row.Pos%2 == 1 {
				return errFrame
			}
			return nil
		}
		s.failing(refuse)
		call := stock.Provide(s).Call
		mustCall(t, call, "k", postings(0, 3))
		var rounds notes[projected.Round]
		sweeper := projected.NewSweeper(stock, s, onShelf.PendingKeys)
		sweeper.Park = projected.Park{Tries: 4, Age: 5 * time.Second}
		sweeper.OnRound = func(round projected.Round, _ error) { rounds.add(round) }
		stop := sweep(t, sweeper)
		defer stop()
		want := func(what string, parked int64, left ...int) {
			t.Helper()
			pass(time.Hour)
			all, err := store.Left(t.Context(), "k", onShelf.Name)
			var counted []int
			for _, l := range all {
				if counted = append(counted, l.Tries); !l.Parked || l.Cause == "" {
					t.Errorf("%s: got %+v, want it parked, with the cause", what, l)
				}
			}
			if err != nil || !slices.Equal(counted, left) {
				t.Errorf("%s: got %+v, %v left out, want these tries: %v", what, all, err, left)
			}
			if all := rounds.list(); all[len(all)-1].Parked != parked || all[len(all)-1].Listed != 0 {
				t.Errorf("%s: got %+v, want %d keys parked and none listed", what, all[len(all)-1], parked)
			}
			markOf(t, s, s)
		}
		want("refused", 1, 4)
		before := tries[1]
		outcomes := mustCall(t, call, "k", postings(3, 5))
		if outcomes[0].Status != projected.Committed || outcomes[1].Status != projected.Projected {
			t.Errorf("got %+v, want only the second in the view", outcomes)
		}
		want("committed to", 1, 4, 4)
		if replay := mustCall(t, call, "k", postings(1, 2)); replay[0].Status != projected.Committed || tries[1] != before {
			t.Errorf("a replay of what is parked: got %+v after %d tries, want it committed after %d", replay, tries[1], before)
		}
		s.failing(healthy)
		want("mended", 1, 4, 4)
		assert.Must(t, store.Unpark(t.Context(), "k", onShelf.Name))
		want("unparked", 0)
	})
}

// The store keeps the beginning of the first cause, as text that every database takes.
func TestWhatIsKeptOfARefusal(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		left := projected.Projection[string]{}
		for i := range 20 {
			left[fmt.Sprint(i)] = failure.New(fmt.Sprintf("%02d\x00 %s", i, strings.Repeat("é", 200)))
		}
		g := newGallery(func(page) (projected.Projection[string], error) { return left, nil })
		assert.Must(t, assert.Err(g.Commit(t.Context(), "k", page{}, page{Body: []string{"a"}, Behind: true})))
		sweeper := projected.NewSweeper(hang, g, (*gallery).PendingKeys)
		sweeper.Park.Tries = 1
		stop := sweep(t, sweeper)
		arrange.AwaitFirstSweep()
		stop()
		assert.Equal(t, refusalOf(t, g).Cause, "00 "+strings.Repeat("é", 98))
	})
}

// With everything counted as a refusal, a visit that succeeds is none, nor one whose time is up.
func TestWhatIsNoRefusal(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		late := errors.New("too late")
		g := newGallery(func(record page) (projected.Projection[string], error) {
			if len(record.Body) == 1 {
				return nil, nil
			}
			time.Sleep(time.Minute)
			return nil, late
		})
		var told notes[error]
		sweeper := projected.NewSweeper(hang, g, (*gallery).PendingKeys)
		sweeper.Timeout = 10 * time.Second
		sweeper.Park = projected.Park{Tries: 1, Counts: func(error) bool { return true }}
		sweeper.OnVisit = func(_ string, _ projected.Projection[string], err error) { told.add(err) }
		sweep(t, sweeper)
		record := page{Body: []string{"a"}, Behind: true}
		for _, want := range []error{nil, late} {
			read, err := g.Read(t.Context(), "k")
			if err == nil {
				_, err = g.Commit(t.Context(), "k", read, record)
			}
			assert.Must(t, err)
			pass(61500 * time.Millisecond)
			if all := told.list(); len(all) == 0 || !errors.Is(all[len(all)-1], want) || refusalOf(t, g) != (backends.Refusal{}) {
				t.Errorf("got %v and %+v, want %v and no refusal", all, refusalOf(t, g), want)
			}
			record.Body = append(record.Body, "b")
		}
	})
}

// A refusal that cannot be stored, or read, changes nothing else.
func TestRefusalsOutOfOrder(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		full := errors.New("the store is full")
		write := hang.Parking(func(page) backends.Refusal { panic("boom") }, (*gallery).Refuse, (*gallery).Lag)
		g := newGallery(always(errors.New("slow")))
		outcomes, err := write.Provide(g).Call(t.Context(), "k", []string{"a"})
		if err != nil || outcomes[0].Status != projected.Committed || outcomes[0].Err.Error() != "slow" {
			t.Errorf("got %+v, %v, want it committed, with the cause", outcomes, err)
		}
		g.fail = always(errFrame)
		write = hang.Parking(page.Refusal, func(*gallery, context.Context, string, page, backends.Refusal) error { return full }, (*gallery).Lag)
		var told notes[error]
		sweeper := projected.NewSweeper(write, g, (*gallery).PendingKeys)
		sweeper.Park.Tries = 1
		sweeper.OnVisit = func(_ string, _ projected.Projection[string], err error) { told.add(err) }
		stop := sweep(t, sweeper)
		arrange.AwaitFirstSweep()
		stop()
		assert.Equal(t, fmt.Sprint(told.list()), fmt.Sprintf("[%v\n%v]", errFrame, full))
	})
}

// A store that does not tell how many keys are parked fails the round, after Timeout.
func TestParkedCannotBeCounted(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		write := hang.Parking(page.Refusal, (*gallery).Refuse, func(_ *gallery, ctx context.Context) (backends.Lag, error) {
			<-ctx.Done()
			return backends.Lag{}, ctx.Err()
		})
		var told notes[error]
		sweeper := projected.NewSweeper(write, newGallery(nil), (*gallery).PendingKeys)
		sweeper.Timeout, sweeper.Park.Tries = 10*time.Second, 1
		sweeper.OnRound = func(round projected.Round, err error) {
			if !round.Meanwhile {
				told.add(err)
			}
		}
		stop := sweep(t, sweeper)
		pass(10500 * time.Millisecond)
		stop()
		if all := told.list(); len(all) != 1 || !errors.Is(all[0], context.DeadlineExceeded) {
			t.Errorf("got %v, want the end of the time, once", all)
		}
	})
}

// An entry of a log is parked only for what counts, which is told while others are tried for ever. An
// outage of the view parks nothing.
func TestParkingBudget_EntriesThatAreNotParked(t *testing.T) {
	t.Parallel()
	down := errors.New("down")
	for _, cause := range []error{errRow, down} {
		assert.RunInBubble(t, cause.Error(), func(t *testing.T) {
			s := newShelf(t)
			s.fail = func(row backends.At[string, int]) error {
				if row.Pos == 1 {
					return errFrame
				}
				return cause
			}
			mustCall(t, stock.Fold.Provide(s).Call, "k", postings(0, 2))
			var told notes[error]
			sweeper := projected.NewSweeper(stock, s, onShelf.PendingKeys)
			sweeper.Park = projected.Park{Tries: 1, Counts: func(err error) bool { return errors.Is(err, down) || errors.Is(err, errFrame) }}
			sweeper.OnVisit = func(_ string, _ projected.Projection[string], err error) { told.add(err) }
			stop := sweep(t, sweeper)
			time.Sleep(time.Hour)
			stop()
			left, err := s.Left(t.Context(), "k", onShelf.Name)
			if slices.ContainsFunc(left, func(l backends.Left) bool { return l.Parked != (l.Pos == 1) }) || len(told.list()) < 30 || err != nil {
				t.Errorf("got %+v after %d visits, %v, want the first tried for ever", left, len(told.list()), err)
			}
			parked := 0
			for _, err := range told.list() {
				switch {
				case errors.Is(err, projected.ErrParked) && strings.Contains(err.Error(), "the one at 1"):
					parked++
				case !errors.Is(err, down) && !strings.Contains(err.Error(), "the one at 0"):
					t.Fatalf("got %v from a visit", err)
				}
			}
			if parked != min(len(left), 1) {
				t.Errorf("was told %d times that the second was given up", parked)
			}
		})
	}
}

func TestParkingBadPartsPanic(t *testing.T) {
	t.Parallel()
	run := func(write projected.ProjectedWrite[*gallery, error, string, string, string, page, string], park projected.Park) {
		sweeper := projected.NewSweeper(write, newGallery(nil), (*gallery).PendingKeys)
		sweeper.Park = park
		_ = sweeper.Run(t.Context())
	}
	plain := projected.New(hang.Fold, hang.Pending, hang.Project)
	for want, build := range map[string]func(){
		"Parking: refusal is nil":     func() { hang.Parking(nil, (*gallery).Refuse, (*gallery).Lag) },
		"Parking: refuse is nil":      func() { hang.Parking(page.Refusal, nil, (*gallery).Lag) },
		"Parking: lag is nil":         func() { hang.Parking(page.Refusal, (*gallery).Refuse, nil) },
		"Park.Tries is negative":      func() { run(hang, projected.Park{Tries: -1}) },
		"Park.Age is negative":        func() { run(hang, projected.Park{Age: -1}) },
		"with ProjectedWrite.Parking": func() { run(plain, projected.Park{Tries: 1}) },
	} {
		assert.Panics(t, want, build)
	}
}
