package apitest_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/stuck"
	"github.com/goferry/goferry/projected"
)

var manyTimers = flag.Int("timers", 10_000, "the number of waiting timers whose idle cost is compared with that of 1,000")

// job is a command and an event. It goes from its key to each of To, after Delay, and arrives with At set.
type job struct {
	To        []string
	At, Reply string
	N         int
	Delay     time.Duration
	Step      time.Duration // between the timers of To
}

type (
	jobs    = goferry.Service[int, job, job]
	jobSend = goferry.Send[job, job]
)

const jobRoute = "goferry:route:out"

func dispatch(e goferry.Entry[job]) (sends []jobSend) {
	for _, j := range e.Events {
		for i, to := range j.To {
			send := jobSend{To: to, Command: job{At: to, N: j.N}, IfAccepted: []job{{Reply: "yes", N: j.N}}, IfRejected: []job{{Reply: "no", N: j.N}}}
			if j.Delay != 0 {
				send.At = e.Time.Add(j.Delay + time.Duration(i)*j.Step)
			}
			sends = append(sends, send)
		}
	}
	return sends
}

func office(views ...goferry.View[job]) goferry.Definition[int, job, job] {
	d := goferry.Define("office", echo[int, job], func(n int, _ job) int { return n + 1 })
	d.Views = views
	return d
}

func dispatcher() goferry.Definition[int, job, job] {
	return office(goferry.Route("out", "workers", dispatch))
}

// workers rejects negative numbers. arrive may fail or delay the jobs of the key "stuck".
func workers(arrive func() error) goferry.Definition[int, job, job] {
	return goferry.Define("workers", func(_ int, j job) ([]job, error) {
		if j.N < 0 {
			return nil, ErrLimit
		} else if j.At == "stuck" {
			return []job{j}, arrive()
		}
		return []job{j}, nil
	}, func(n int, _ job) int { return n + 1 })
}

func broken() error { return errBroken }

func assign(t tb, s *jobs, from string, n int, delay time.Duration, to ...string) {
	t.Helper()
	submit(t, s, from, n, job{To: to, N: n, Delay: delay}, nil)
}

func historyOf(t tb, s *jobs, key string) []goferry.Entry[job] {
	t.Helper()
	entries, err := s.History(t.Context(), key, 0, 10_000)
	assert.NoError(t, err)
	return entries
}

// results describes the generated entries of key, in order.
func results(t tb, s *jobs, key string) string {
	t.Helper()
	var all []string
	for _, e := range historyOf(t, s, key) {
		if e.Rejection != "" {
			all = append(all, string(e.Rejection))
		} else if e.From != "" {
			all = append(all, fmt.Sprint(e.Events[0].Reply, e.Events[0].N))
		}
	}
	return strings.Join(all, " ")
}

func kill(services ...interface{ Close(context.Context) error }) {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	for _, s := range services {
		_ = s.Close(ended)
	}
}

func TestRoutesApplyOnce_TheResultOutlastsATrim(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		f := faults.New(faults.Plan{})
		s, w := open(t, goferry.WithFaults(db, f), dispatcher()), open(t, goferry.WithFaults(db, f), workers(func() error {
			f.Hang(func(_ faults.Op, key any) bool { return key == "a" }) // The reply is never appended.
			return ErrLimit
		}))
		assign(t, s, "a", 1, 0, "stuck")
		time.Sleep(time.Second)
		f.Crash()
		kill(s, w)
		w = open(t, db, workers(func() error { return nil }))
		submit(t, w, "stuck", "last", job{}, nil)
		trim(t, w, "stuck", goferry.End)
		s = open(t, db, dispatcher())
		settle(t, s)
		assert.DeepEqual(t, results(t, s, "a"), "no1")
		wantState(t, w, "stuck", 1)
	})
}

func TestTimers_AreOnTimeAndHoldNothingBack(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s, w := open(t, db, dispatcher()), open(t, db, workers(nil))
		time.Sleep(300 * time.Millisecond)
		start := time.Now()
		delays := []time.Duration{140 * time.Minute, 15 * time.Minute, 1500 * time.Millisecond, -time.Hour, 0}
		for n, delay := range delays {
			assign(t, s, "a", n, delay, "w")
		}
		time.Sleep(10 * time.Minute)
		assert.NoError(t, s.Health(t.Context(), time.Millisecond))
		trim(t, s, "a", goferry.End)
		kill(s)
		open(t, db, dispatcher())
		time.Sleep(132 * time.Minute)
		fired := historyOf(t, w, "w")
		for _, e := range fired {
			if late := e.Time.Sub(start) - max(delays[e.Events[0].N], 0); late < 0 || late > time.Second {
				t.Errorf("timer %d was %v late", e.Events[0].N, late)
			}
		}
		assert.DeepEqual(t, len(fired), len(delays))
		assert.DeepEqual(t, slotsOf(t, db), 0)
	})
}

func slotsOf(t tb, db goferry.DB) (n int64) {
	for range open(t, db, goferry.Define(envelope.TimersOf("office"), echo[int, int], func(int, int) int { return 0 })).Keys(t.Context()) {
		n++
	}
	return n
}

// The timers are spread evenly over 1 to 30 days. A listing returns one row for each slot.
func TestCheapWaiting_ManyTimers(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, _ goferry.DB) {
		cost := func(timers int) (calls, rows int64) {
			var count atomic.Int64
			db := goferry.WithFaults(goferry.Memory(), faults.New(faults.Plan{Hook: func(faults.Event) { count.Add(1) }}))
			s, w := open(t, db, dispatcher()), open(t, db, workers(nil))
			step := 29 * 24 * time.Hour / time.Duration(timers)
			for n := 0; n < timers; n += 100 {
				submit(t, s, fmt.Sprint(n), n, job{To: slices.Repeat([]string{"w"}, 100), Delay: 24*time.Hour + time.Duration(n)*step, Step: step}, nil)
			}
			settle(t, s)
			count.Store(0)
			time.Sleep(2 * time.Minute)
			defer kill(s, w)
			return count.Load(), slotsOf(t, db)
		}
		fewCalls, fewRows := cost(1000)
		calls, rows := cost(*manyTimers)
		if t.Logf("calls %d to %d, rows per listing %d to %d", calls, fewCalls, rows, fewRows); calls > 2*fewCalls || rows > 2*fewRows || rows > 2*128 {
			t.Error("the cost grows with the timers")
		}
	})
}

// For commands and for timers that share a slot.
func TestIndependentDestinations_AStuckDestinationOfARoute(t *testing.T) {
	for name, obstacle := range obstacles {
		for _, delay := range []time.Duration{0, time.Minute} {
			t.Run(fmt.Sprint(name, delay), func(t *testing.T) {
				withMemoryDB(t, func(t *testing.T, db goferry.DB) {
					release := make(chan struct{})
					s, w := open(t, db, dispatcher()), open(t, db, workers(func() error { return obstacle(release) }))
					for n := range 300 { // More than a page.
						assign(t, s, "a", n, delay, "stuck", "w")
					}
					time.Sleep(delay + 3*time.Second)
					wantState(t, w, "w", 300)
					assert.ErrorIs(t, s.Health(t.Context(), time.Second), projected.ErrLate)
					close(release)
					settle(t, s)
					wantState(t, w, "stuck", 300)
					wantState(t, s, "a", 900)
				})
			})
		}
	}
}

func TestBoundedTransit_ARouteSlowsItsSenders(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		slowly := workers(func() error { time.Sleep(time.Millisecond); return nil })
		slowly.Lanes.MaxBatch = 16
		s, w := open(t, db, dispatcher()), open(t, db, slowly)
		for n := range 30 {
			assign(t, s, "a", n, 0, slices.Repeat([]string{"stuck"}, 50)...)
		}
		if applied, _, _ := w.State(t.Context(), "stuck"); applied < 1500-1100 {
			t.Errorf("only %d of 1,500 commands were applied when the last was accepted", applied)
		}
	})
}

func TestRejectedByAnOperator_AStuckCommand(t *testing.T) {
	for view, delay := range map[string]time.Duration{jobRoute: 0, envelope.TimersView: time.Second} {
		t.Run(view, func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, db goferry.DB) {
				s, w := open(t, db, dispatcher()), open(t, db, workers(broken))
				entry := stuck.Entry{Store: logsOf(s), Key: "a"}
				if delay > 0 {
					entry = stuck.Entry{Store: logsIn(db, envelope.TimersOf("office")), Key: envelope.Slot{Opens: time.Now().Add(delay)}.Key()}
				}
				assert.ErrorContains(t, entry.RequestRejection(t.Context(), view, "given up"), "no route or timer")
				assign(t, s, "a", 1, delay, "stuck")
				time.Sleep(10 * time.Minute)
				assert.ErrorIs(t, s.Discard(t.Context(), entry.Key, view, 0), goferry.ErrInvalid)
				assert.NoError(t, entry.RequestRejection(t.Context(), view, "given up"))
				time.Sleep(6 * time.Second) // The request changes the fence, as another process would.
				assert.DeepEqual(t, []string{results(t, s, "a"), results(t, w, "stuck")}, []string{"no1", "given up"})
				assert.NoError(t, s.Health(t.Context(), time.Second))
			})
		})
	}
}

func TestExplicitStart_OfANewRoute(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		old, w := open(t, db, office()), open(t, db, workers(nil))
		assign(t, old, "a", 1, 0, "w")
		_, err := goferry.Open(t.Context(), db, dispatcher())
		assert.ErrorContains(t, err, `the route "out" is new`)
		time.Sleep(time.Second)
		s := open(t, db, office(goferry.Route("out", "workers", dispatch).Since(time.Unix(time.Now().Unix(), 0))))
		assign(t, old, "a", 2, 0, "w") // A build without the route loses nothing.
		settle(t, s)
		assert.DeepEqual(t, results(t, w, "w"), "2")
		kill(s)
		assert.NoError(t, old.DropView(t.Context(), jobRoute))
	})
}

func TestTimers_DoNotRecreateADeletedKey(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s, w := open(t, db, dispatcher()), open(t, db, workers(nil))
		assign(t, s, "a", 1, 0, "gone")
		assign(t, s, "a", 2, time.Minute, "gone")
		assign(t, s, "b", 3, time.Minute, "w")
		settle(t, s)
		assert.NoError(t, errors.Join(w.Delete(t.Context(), "gone"), s.Delete(t.Context(), "b")))
		time.Sleep(2 * time.Minute)
		assert.DeepEqual(t, []string{results(t, s, "a"), results(t, w, "w")}, []string{"yes1 no2", "3"})
		assert.DeepEqual(t, []string{results(t, w, "gone"), results(t, s, "b")}, slices.Repeat([]string{string(goferry.ErrDeleted)}, 2))
	})
}

func TestInvalidRoutes(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		_, err := goferry.Open(t.Context(), db, office(goferry.Route("out", "no spaces", dispatch)))
		assert.ErrorContains(t, err, "does not name")
		_, err = goferry.Open(t.Context(), db, office(goferry.Route[job, job]("out", "workers", nil)))
		assert.ErrorContains(t, err, "is nil")
		s := open(t, db, office(goferry.Route("out", "workers", func(e goferry.Entry[job]) []jobSend {
			if e.Key == "panics" {
				panic("rule")
			}
			return dispatch(e)
		})))
		_, err = goferry.Open(t.Context(), db, goferry.Define("workers", echo[int, int], func(int, int) int { return 0 }))
		assert.ErrorContains(t, err, `but the commands of "workers" are int`)
		open(t, goferry.Memory(), workers(nil))
		_, err = s.Submit(t.Context(), "panics", "0", job{})
		assert.ErrorContains(t, err, "panic")
		unrouted := open(t, db, office()) // The rule runs after its commits.
		for key, to := range map[string]string{"panics": "w", "empty": "", "absent": "w"} {
			assign(t, unrouted, key, 1, 0, to)
		}
		time.Sleep(10 * time.Second)
		for key, want := range map[string]string{"panics": "panic", "empty": "destination is empty", "absent": "not open on the same DB"} {
			log, _ := logsOf(s).Read(t.Context(), key)
			if mark, _ := log.Mark(jobRoute); !strings.Contains(mark.Stall, want) {
				t.Errorf("got the stall %q, want %q", mark.Stall, want)
			}
		}
	})
}

func TestRoutedServicesCloseInEitherOrder(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		db, start := slow(db, 1), time.Now()
		s, w := open(t, db, dispatcher()), open(t, db, workers(nil))
		assign(t, s, "a", 1, time.Hour, "w")
		assign(t, s, "a", 2, 0, "w")
		assert.NoError(t, s.Close(t.Context())) // It delivers what is due.
		assert.DeepEqual(t, results(t, w, "w"), "2")
		s = open(t, db, dispatcher())
		assert.NoError(t, w.Close(t.Context()))
		assign(t, s, "a", 3, 0, "w")
		time.Sleep(100 * time.Millisecond)      // The delivery is postponed, because the destination may be about to open.
		assert.NoError(t, s.Close(t.Context())) // It waits for neither the timer nor the closed service.
		atMost(t, "virtual ms", time.Since(start).Milliseconds(), 500)
		s, w = open(t, db, dispatcher()), open(t, db, workers(nil))
		settle(t, s)
		assert.DeepEqual(t, results(t, w, "w"), "2 3")
	})
}

func TestASubscriptionGetsItsServiceBeforeOpenReturns(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		assign(t, open(t, db, office()), "a", 1, 0)
		seen := make(chan *jobs, 1)
		s := open(t, db, office(goferry.Subscription("self", func(ctx context.Context, _ goferry.Entry[job]) error {
			seen <- goferry.ServiceOf[int, job, job](ctx)
			return nil
		})))
		assert.DeepEqual(t, <-seen == s && goferry.ServiceOf[int, job, job](t.Context()) == nil, true)
	})
}

func TestAnEntryThatARouteIgnoresCostsOnlyItsCommit(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var writes atomic.Int64
		s := open(t, goferry.WithFaults(db, faults.New(faults.Plan{Hook: func(e faults.Event) {
			if e.Op != faults.Read && e.Op != faults.List {
				writes.Add(1)
			}
		}})), dispatcher())
		writes.Store(0)
		for n := range 10 {
			assign(t, s, fmt.Sprint(n%2), n, 0)
		}
		settle(t, s)
		assert.DeepEqual(t, writes.Load(), 10)
	})
}

// Law RoutesApplyOnce: a rejected command counts as the predecessor of one that comes in a later batch.
func TestARouteContinuesAfterARejection(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		d := workers(broken)
		d.Lanes.MaxBatch = 1
		w := open(t, db, d)
		s := open(t, db, dispatcher())
		assign(t, s, "a", -1, 0, "w", "w", "w")
		settle(t, s)
		assert.DeepEqual(t, len(historyOf(t, w, "w")), 3)
	})
}
