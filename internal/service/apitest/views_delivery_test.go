package apitest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/projected"
)

// counter counts the store calls of one kind.
func counter(db goferry.DB, op faults.Op) (goferry.DB, *atomic.Int64) {
	var calls atomic.Int64
	return goferry.WithFaults(db, faults.New(faults.Plan{Hook: func(e faults.Event) {
		if e.Op == op {
			calls.Add(1)
		}
	}})), &calls
}

// lines counts what a logger writes.
type lines struct{ atomic.Int64 }

func (l *lines) Write(line []byte) (int, error) {
	l.Add(1)
	return len(line), nil
}

func atMost(t tb, what string, got, want int64) {
	t.Helper()
	if got > want {
		t.Errorf("got %d %s, want at most %d", got, what, want)
	}
}

// crashed returns after a process has committed these commands to key, and died before any delivery.
func crashed(t *testing.T, db goferry.DB, d goferry.Definition[int, Command, Event], key string, commands ...Command) {
	dead := make(chan struct{})
	d.Instrument = func(p goferry.Pipeline) (func() error, error) {
		for _, sweeper := range p.Sweepers {
			sweeper.Concurrency, sweeper.Isolate = 1, false
			sweeper.OnVisit = func(string, projected.Projection[string], error) { <-dead }
			defer time.AfterFunc(time.Millisecond, func() { sweeper.Wake("occupies the slot") })
		}
		return nil, nil
	}
	f := faults.New(faults.Plan{})
	s := open(t, goferry.WithFaults(db, f), d)
	time.Sleep(2 * time.Millisecond)
	for id, command := range commands {
		submit(t, s, key, id, command, nil)
	}
	f.Crash()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_ = s.Close(ended)
	close(dead)
}

func TestFairBackgroundWork_HangingKeysDoNotDelayASubscription(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var seen recorder
		s := open(t, db, bank(goferry.Subscription("mail", func(ctx context.Context, e Entry) error {
			if !strings.HasPrefix(e.Key, "healthy") {
				<-ctx.Done()
				return ctx.Err()
			}
			return seen.handle(ctx, e)
		})))
		deposit(t, []*Bank{s}, 1000, 1)
		submit(t, s, "healthy", 1, Deposit{1}, nil)
		time.Sleep(time.Second)
		seen.want(t, "healthy", 1)
	})
}

func TestFairBackgroundWork_BackfillIsPacedAndYieldsToLiveEntries(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		const keys, rate = 600, 20
		deposit(t, []*Bank{open(t, db, bank())}, keys, 1)
		var seen recorder
		var handled atomic.Int64
		d := bank(goferry.Subscription("mail", func(ctx context.Context, e Entry) error {
			handled.Add(1)
			return seen.handle(ctx, e)
		}))
		d.Instrument = func(p goferry.Pipeline) (func() error, error) {
			assert.DeepEqual(t, p.Sweepers["mail"].Rate, 0) // The default applies.
			p.Sweepers["mail"].Rate = rate
			return nil, nil
		}
		s := open(t, db, d)
		time.Sleep(10 * time.Second)
		atMost(t, "entries of the backfill", handled.Load(), 11*rate)
		submit(t, s, "new", 1, Deposit{1}, nil)
		synctest.Wait()
		seen.want(t, "new", 1)

		// A commit takes its key out of the queue, unless the backfill has already started on it.
		var commits, late int64
		for i := 0; commits < 40; i++ {
			if key := fmt.Sprint(i); len(seen.of(key)) == 0 {
				submit(t, s, key, "live", Deposit{1}, nil)
				synctest.Wait()
				if commits++; len(seen.of(key)) < 2 {
					late++
				}
			}
		}
		atMost(t, "late commits of 40", late, 25)
		settle(t, s)
		assert.DeepEqual(t, handled.Load(), keys+1+commits)
	})
}

func TestFairBackgroundWork_FailingViewBacksOff(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		const keys = 500
		deposit(t, []*Bank{open(t, db, bank())}, keys, 1)
		var fixed atomic.Bool
		var logged lines
		var seen recorder
		d := bank(goferry.Subscription("mail", func(ctx context.Context, e Entry) error {
			if !fixed.Load() && e.Key != "healthy" {
				return errBroken
			}
			return seen.handle(ctx, e)
		}))
		d.Logger = slog.New(slog.NewTextHandler(&logged, nil))
		counted, writes := counter(db, faults.Clear)
		s := open(t, counted, d)
		time.Sleep(10 * time.Second)
		writes.Store(0)
		time.Sleep(20 * time.Second)
		atMost(t, "writes in 20 s", writes.Load(), 400)
		atMost(t, "log lines", logged.Load(), 21)
		submit(t, s, "healthy", 1, Deposit{1}, nil)
		synctest.Wait()
		seen.want(t, "healthy", 1)

		fixed.Store(true) // The first success ends the backoff of the view.
		time.Sleep(10 * time.Second)
		assert.NoError(t, s.Health(t.Context(), 0))
	})
}

func TestShortRunsFinishWhatACrashLeft(t *testing.T) {
	for name, subscribed := range map[string]bool{"message": false, "subscription": true} {
		t.Run(name, func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, db goferry.DB) {
				var seen recorder
				d := bank()
				if subscribed {
					d = bank(goferry.Subscription("mail", seen.handle))
				}
				crashed(t, db, d, "a", Deposit{5}, Transfer{"b", 2})
				time.Sleep(time.Minute)
				began, s := time.Now(), open(t, slow(db, 1), d)
				wantState(t, s, "b", 0)
				assert.NoError(t, s.Close(t.Context()))
				wantState(t, s, "b", 2)
				if subscribed {
					seen.want(t, "a", 2)
				} else {
					atMost(t, "virtual ms for an old message", time.Since(began).Milliseconds(), 500)
				}
			})
		})
	}
}

func TestCloseFinishesALongBacklogOnASlowStore(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var seen recorder
		d := bank(goferry.Subscription("mail", seen.handle))
		crashed(t, db, d, "a", slices.Repeat([]Command{Deposit{1}}, 100)...)
		slowly := faults.Mix{Latency: faults.Latency{Min: 250 * time.Millisecond, Max: 250 * time.Millisecond}}
		assert.NoError(t, open(t, goferry.WithFaults(db, faults.New(faults.Plan{Read: slowly})), d).Close(t.Context()))
		seen.want(t, "a", 100)
	})
}

func TestCloseWaitsNeitherForOtherProcessesNorForBlockedKeys(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		seen := recorder{takes: 20 * time.Second}
		d := bank(goferry.Subscription("mail", func(ctx context.Context, e Entry) error {
			if e.Key == "blocked" {
				return errBroken
			}
			return seen.handle(ctx, e)
		}))
		owner := open(t, db, d)
		submit(t, owner, "slow", 1, Deposit{1}, nil)
		submit(t, owner, "blocked", 1, Deposit{1}, nil)
		time.Sleep(5 * time.Second)
		began := time.Now()
		assert.NoError(t, open(t, db, d).Close(t.Context()))
		atMost(t, "virtual ms", time.Since(began).Milliseconds(), 1500)
		time.Sleep(time.Minute)
		seen.want(t, "slow", 1)
	})
}

func TestCloseSavesProgress(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		seen := recorder{takes: 70 * time.Millisecond}
		d := bank(goferry.Subscription("mail", seen.handle))
		s := open(t, db, d)
		deposit(t, []*Bank{s}, 3, 200)
		assert.NoError(t, s.Close(t.Context()))
		atMost(t, "entries before Close", int64(len(seen.of("0"))), 100)
		settle(t, open(t, db, d))
		for _, key := range []string{"0", "1", "2"} {
			seen.want(t, key, 200)
		}
	})
}

func TestADeliveryStopsWhenItsKeyIsTaken(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var cancelled atomic.Bool
		f := faults.New(faults.Plan{})
		cutOff := open(t, goferry.WithFaults(db, f), bank(goferry.Subscription("mail", func(ctx context.Context, _ Entry) error {
			<-ctx.Done()
			cancelled.Store(true)
			return ctx.Err()
		})))
		submit(t, cutOff, "k", 1, Deposit{1}, nil)
		synctest.Wait()
		f.Break()
		var seen recorder
		settle(t, open(t, db, bank(goferry.Subscription("mail", seen.handle))))
		seen.want(t, "k", 1)
		assert.DeepEqual(t, cancelled.Load(), false)
		f.Heal()
		time.Sleep(2 * time.Second)
		assert.DeepEqual(t, cancelled.Load(), true)
	})
}

func TestFollowersSharePolls(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		counted, reads := counter(db, faults.Read)
		s, other := open(t, counted, bank()), open(t, db, bank())
		var followers sync.WaitGroup
		for range 100 {
			followers.Go(func() {
				for e, err := range s.Follow(t.Context(), "k", 0) {
					assert.DeepEqual(t, fmt.Sprint(e.ID, err), "remote<nil>")
					return
				}
			})
		}
		time.Sleep(time.Minute)
		reads.Store(0)
		time.Sleep(time.Minute)
		atMost(t, "reads in an idle minute", reads.Load(), 13)
		submit(t, other, "k", "remote", Deposit{1}, nil)
		followers.Wait()
	})
}

// The second entry is committed while the first is being delivered.
func TestDeliveryWithoutARead_OfWhatWasHandedOver(t *testing.T) {
	tests := map[string]struct {
		padding int
		delay   time.Duration
		reads   int64 // beyond that of each commit
	}{
		"small and recent": {0, time.Millisecond, 0},
		"too large":        {1 << 20, time.Millisecond, 4},
		"small and old":    {0, time.Minute / 3, 0},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, db goferry.DB) {
				reads := func(views ...goferry.View[string]) int64 {
					counted, reads := counter(db, faults.Read)
					d := goferry.Define(fmt.Sprint("views", len(views)), func(_ int, c string) ([]string, error) { return []string{c}, nil }, func(int, string) int { return 0 })
					d.Views = views
					s := open(t, counted, d)
					for _, id := range []string{"a", "b"} {
						synctest.Wait()
						_, err := s.Submit(t.Context(), "k", id, strings.Repeat("x", tt.padding))
						assert.NoError(t, err)
					}
					time.Sleep(time.Minute)
					return reads.Load()
				}
				var seen string
				assert.DeepEqual(t, reads(goferry.Subscription("mail", func(_ context.Context, e goferry.Entry[string]) error {
					seen += e.ID
					time.Sleep(tt.delay)
					return nil
				}))-reads(), tt.reads)
				assert.DeepEqual(t, seen, "ab")
			})
		})
	}
}

// Law DeliveryWithoutARead. Each call of the store takes 50 ms, and 600 new keys arrive each second. For
// a while the handler is too slow for that.
func TestSubscriptionCatchesUpUnderLoad(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		const perSecond, latency = 600, 50 * time.Millisecond
		var behind, takes atomic.Int64
		f := faults.New(faults.Plan{Hook: func(faults.Event) { time.Sleep(latency) }})
		s := open(t, goferry.WithFaults(db, f), bank(goferry.Subscription("mail", func(context.Context, Entry) error {
			time.Sleep(time.Duration(takes.Load()))
			behind.Add(-1)
			return nil
		})))
		var callers sync.WaitGroup
		defer callers.Wait()
		load := func(prefix string, seconds int) {
			for i := range seconds * perSecond {
				behind.Add(1)
				callers.Go(func() { submit(t, s, fmt.Sprint(prefix, i), 1, Deposit{1}, nil) })
				time.Sleep(time.Second / perSecond)
			}
		}
		takes.Store(int64(400 * time.Millisecond))
		load("during", 4)
		if takes.Store(0); behind.Load() < 2*perSecond {
			t.Fatalf("a backlog of %d entries is too small for this test", behind.Load())
		}
		load("after", 6)
		atMost(t, "entries behind", behind.Load(), perSecond/4)
	})
}

// Law DeliveryWithoutARead. The key is removed and used again while its first entry waits for a busy
// subscription.
func TestHandedEntriesDoNotOvertakeThoseOfANewLog(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var seen []string
		s := open(t, db, bank(goferry.Subscription("mail", func(_ context.Context, e Entry) error {
			if time.Sleep(10 * time.Millisecond); e.Key == "k" {
				seen = append(seen, e.ID)
			}
			return nil
		})))
		synctest.Wait()
		deposit(t, []*Bank{s}, 100, 1)
		submit(t, s, "k", "old", Deposit{1}, nil)
		logs := logsOf(s).(*durable.LogStore[string, envelope.Head, string, *envelope.Entry])
		log, err := logs.Read(t.Context(), "k")
		assert.NoError(t, errors.Join(err, logs.Delete(t.Context(), "k", log)))
		submit(t, open(t, db, bank()), "k", "first", Deposit{1}, nil)
		submit(t, s, "k", "second", Deposit{1}, nil)
		settle(t, s)
		assert.DeepEqual(t, fmt.Sprint(seen), "[first second]")
	})
}

// Six hundred keys get an entry at once. The calls are so quick that none gives up its slot.
func TestConcurrencySetsTheKeysThatASubscriptionDeliversAtOnce(t *testing.T) {
	for concurrency, want := range map[int]int{0: 64, 4: 4, 300: 300} {
		t.Run(fmt.Sprint(concurrency), func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, db goferry.DB) {
				var mu sync.Mutex
				var running, most int
				count := func(calls int) {
					mu.Lock()
					defer mu.Unlock()

					running += calls
					most = max(most, running)
				}
				view := goferry.Subscription("v", func(context.Context, Entry) error {
					count(1)
					defer count(-1)

					time.Sleep(5 * time.Millisecond)
					return nil
				})

				s := open(t, db, bank(view.Concurrency(concurrency)))
				for key := range 600 {
					submit(t, s, fmt.Sprint(key), "id", Deposit{1}, nil)
				}
				settle(t, s)

				// The sweeper's first scan may find some of the keys, which then use the slots for backlogs.
				if most < want || most > 2*want {
					t.Errorf("got %d calls at once, want %d to %d", most, want, 2*want)
				}
			})
		})
	}
}

func TestConcurrencyReplacesTheDefaultOfABatchSubscription(t *testing.T) {
	for concurrency, want := range map[int]int{0: 256, 10: 10, 1000: 1000} {
		t.Run(fmt.Sprint(concurrency), func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, db goferry.DB) {
				view := goferry.BatchSubscription("v", func(context.Context, []Entry) error { return nil })
				d := bank(view.Concurrency(concurrency))

				var got int
				d.Instrument = func(p goferry.Pipeline) (func() error, error) {
					got = p.Sweepers["v"].Concurrency
					return nil, nil
				}
				open(t, db, d)

				assert.DeepEqual(t, got, want)
			})
		})
	}
}
