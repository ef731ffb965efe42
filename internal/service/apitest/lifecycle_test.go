package apitest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
)

// These tests combine retention with routes, timers and deletion.

// idleFor lets six times pause pass, and runs the services of start for a few seconds after each. That is
// enough passes for retention to forget the IDs of deliveries, and far cheaper than keeping them open.
func idleFor(pause time.Duration, start func() []*jobs) {
	for range 6 {
		time.Sleep(pause)
		services := start()
		time.Sleep(3 * time.Second)
		for _, s := range services {
			kill(s)
		}
	}
}

// only returns the argument of idleFor that opens these definitions.
func only(t tb, db goferry.DB, definitions ...goferry.Definition[int, job, job]) func() []*jobs {
	return func() (services []*jobs) {
		for _, d := range definitions {
			services = append(services, open(t, db, d))
		}
		return services
	}
}

func finishing(d goferry.Definition[int, job, job], finished bool) goferry.Definition[int, job, job] {
	d.Finished = func(int) bool { return finished }
	return retaining(d)
}

func lengthOf(t tb, db goferry.DB, service, key string) int64 {
	t.Helper()
	log, err := logsIn(db, service).Read(t.Context(), key)
	assert.NoError(t, err)
	return log.Len
}

// Law OnlyFinishedKeysAreRemoved: the wallet is empty while its payment waits.
func TestAKeyInTheZeroStateGetsItsRefund(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		refunds := func(balance int, j job) int {
			if j.Reply == "no" {
				return balance - j.N
			}
			return balance
		}
		wallets := goferry.Define("office", echo[int, job], refunds)
		wallets.Views = dispatcher().Views
		wallets = finishing(wallets, false)

		s, w := open(t, db, wallets), open(t, db, workers(nil))
		assign(t, s, "a", -100, 24*time.Hour, "bank")
		settle(t, s)
		kill(s, w)
		idleFor(5*time.Hour, only(t, db, wallets, workers(nil)))

		wantState(t, open(t, db, wallets), "a", 100)
	})
}

// Law OnlyFinishedKeysAreRemoved: the rejections arrive hours apart, so that the earlier ones are trimmed
// before the last.
func TestAKeyWithOnlyRejectionsIsRemoved(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		d := retaining(bank())
		d.Finished = func(int) bool { return false }
		s := open(t, db, d)

		submit(t, s, "emptied", "in", Deposit{1}, nil)
		submit(t, s, "emptied", "out", Withdraw{1}, nil)
		for i := range 3 {
			for _, key := range []string{"unused", "emptied"} {
				submit(t, s, key, i, Withdraw{1}, ErrFunds)
				submit(t, s, key, fmt.Sprint(i, "again"), Withdraw{1}, ErrFunds)
			}
			time.Sleep(15 * time.Minute)
		}
		assert.DeepEqual(t, lengthOf(t, db, "bank", "unused"), 6)

		time.Sleep(15 * time.Minute)
		assert.DeepEqual(t, lengthOf(t, db, "bank", "unused"), 0)
		assert.DeepEqual(t, lengthOf(t, db, "bank", "emptied"), 8)
	})
}

// Law ADroppedRouteRepeatsNothing: the route is emptied, removed and dropped, and each of those steps is
// rolled back.
func TestADroppedRouteRepeatsNothing(t *testing.T) {
	t.Parallel()
	for _, hasStart := range []bool{true, false} {
		t.Run(fmt.Sprint("start ", hasStart), func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, db goferry.DB) {
				launch := time.Now()
				build := func(rule func(goferry.Entry[job]) []jobSend) goferry.Definition[int, job, job] {
					route := goferry.Route("out", "workers", rule)
					if hasStart {
						route = route.Since(launch)
					}
					return office(route)
				}
				paying, empty := build(dispatch), build(func(goferry.Entry[job]) []jobSend { return nil })
				payees := retaining(workers(nil))

				s, w := open(t, db, paying), open(t, db, payees)
				for i := range 100 {
					assign(t, s, fmt.Sprint("order", i), 1, 0, "w")
				}
				settle(t, s)
				kill(s, w)
				idleFor(time.Hour, only(t, db, empty, payees))

				removed := open(t, db, office())
				assert.NoError(t, removed.DropView(t.Context(), jobRoute))
				kill(removed)

				w = open(t, db, payees)
				for _, rolledBack := range []goferry.Definition[int, job, job]{empty, paying} {
					kill(s)
					s = open(t, db, rolledBack)
					settle(t, s)
					wantState(t, w, "w", 100)
				}

				assign(t, s, "new order", 1, 0, "w")
				settle(t, s)
				wantState(t, w, "w", 101)
			})
		})
	}
}

// Law ADroppedRouteRepeatsNothing: only the entries from before the drop are ignored.
func TestARouteThatReturnsKeepsALaterStart(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		kill(open(t, db, dispatcher()))
		removed, w := open(t, db, office()), open(t, db, workers(nil))
		assert.NoError(t, removed.DropView(t.Context(), jobRoute))

		time.Sleep(time.Hour)
		launch := time.Now()
		assign(t, removed, "a", 1, 0, "w")
		time.Sleep(time.Hour)

		settle(t, open(t, db, office(goferry.Route("out", "workers", dispatch).Since(launch))))
		wantState(t, w, "w", 1)
	})
}

// Laws ADroppedRouteRepeatsNothing and NoWorkIsAbandonedSilently: an operator drops the route while a
// process still has it.
func TestARouteThatIsDroppedTooEarlyLosesNothing(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s, w := open(t, db, dispatcher()), open(t, db, workers(nil))
		assign(t, s, "a", 1, 0, "w")
		settle(t, s)

		removed := open(t, db, office())
		time.Sleep(time.Second)
		assert.NoError(t, removed.DropView(t.Context(), jobRoute))
		assert.ErrorContains(t, s.Health(t.Context(), time.Hour), "was dropped")
		assign(t, s, "b", 2, 0, "w")
		time.Sleep(10 * time.Second)
		assert.DeepEqual(t, results(t, w, "w"), "1 2")
		assign(t, removed, "c", 3, 0, "w")
		kill(s, w, removed)

		// The old process has undone the drop, so the rule also runs for the entry of the build without the route.
		time.Sleep(2 * time.Hour)
		w, s = open(t, db, workers(nil)), open(t, db, dispatcher())
		settle(t, s)
		assert.DeepEqual(t, results(t, w, "w"), "1 2 3")
		assert.NoError(t, s.Health(t.Context(), time.Hour))
	})
}

// Law NoWorkIsAbandonedSilently: the deployment that added the route is rolled back before its command is
// delivered.
func TestTheCommandsOfARemovedRouteAreNotLostSilently(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, dispatcher())
		assign(t, s, "a", 1, 0, "w")
		kill(s)

		removed, w := open(t, db, office()), open(t, db, workers(nil))
		time.Sleep(2 * time.Minute)
		assert.ErrorContains(t, removed.Health(t.Context(), time.Minute), `"goferry:route:out", which this build lacks`)
		assert.ErrorIs(t, removed.DropView(t.Context(), jobRoute), backends.ErrHeldUp)

		s = open(t, db, dispatcher())
		settle(t, s)
		kill(s)
		wantState(t, w, "w", 1)
		assert.NoError(t, removed.DropView(t.Context(), jobRoute))
		assert.NoError(t, removed.Health(t.Context(), time.Minute))
	})
}

// Law DeletionAfterRemoval: the build that deletes the key need not be the one that has removed it.
func TestDeleteReachesTheViewsOfARemovedKey(t *testing.T) {
	t.Parallel()
	for _, stillRemoves := range []bool{true, false} {
		t.Run(fmt.Sprint("Finished ", stillRemoves), func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, db goferry.DB) {
				var addresses sync.Map
				plain := office(goferry.AwaitedView("addresses", func(_ context.Context, entries []goferry.Entry[job]) error {
					for _, e := range entries {
						if e.Deleted {
							addresses.Delete(e.Key)
						} else {
							addresses.Store(e.Key, e.Events[0].At)
						}
					}
					return nil
				}))

				s := open(t, db, finishing(plain, true))
				submit(t, s, "order", 1, job{At: "home"}, nil)
				time.Sleep(30 * time.Minute)
				assert.DeepEqual(t, lengthOf(t, db, "office", "order"), 0)

				if !stillRemoves {
					kill(s)
					s = open(t, db, plain)
				}
				assert.NoError(t, s.Delete(t.Context(), "order"))
				_, kept := addresses.Load("order")
				assert.DeepEqual(t, kept, false)
			})
		})
	}
}

// Law RepliesReachTheirSender: release 0.6 stored a timer without the entry that had sent it.
func TestAnOldTimerOfAKeyThatWasOnceDeletedGetsItsReply(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s, _ := open(t, db, dispatcher()), open(t, db, workers(nil))
		assign(t, s, "a", 1, 0)
		assert.NoError(t, s.Delete(t.Context(), "a"))
		assign(t, s, "a", 2, 0)

		due := time.Now().Add(time.Minute).Truncate(time.Second)
		timer := envelope.Timer{ID: envelope.TimerPrefix + "office:old", From: "a", Send: envelope.Send{
			Service: "workers", To: "bank", Due: due.Unix(),
			Command: envelope.Value{Data: `{"N":-1}`}, IfRejected: []envelope.Value{{Data: `{"Reply":"no","N":3}`}},
		}}
		stored, err := json.Marshal(timer)
		assert.NoError(t, err)
		entry := &envelope.Entry{Time: time.Now().UnixMicro(), Command: envelope.Value{Data: envelope.JSON(stored)}}
		slot := envelope.Log{}.Append(timer.ID, entry, envelope.Head{State: envelope.ZeroState})
		_, err = logsIn(db, envelope.TimersOf("office")).Commit(t.Context(), envelope.Slot{Opens: due}.Key(), envelope.Log{}, slot)
		assert.NoError(t, err)

		time.Sleep(2 * time.Minute)
		assert.DeepEqual(t, results(t, s, "a"), "no3")
	})
}

// Law AnOutageDoesNotOutlastAKey: the refund is sent five minutes before the order expires. It is the
// first that its service sends.
func TestAnOutageDoesNotOutlastAKey(t *testing.T) {
	t.Parallel()
	for _, ids := range []time.Duration{20 * time.Minute, 30 * time.Hour} {
		for _, delay := range []time.Duration{0, time.Minute} {
			t.Run(fmt.Sprint("IDs ", ids, ", delay ", delay), func(t *testing.T) {
				withMemoryDB(t, func(t *testing.T, db goferry.DB) {
					var repaired atomic.Bool
					orders := finishing(workers(func() error { return brokenIf(!repaired.Load()) }), true)
					orders.Retention.IDs = ids

					w := open(t, db, orders)
					submit(t, w, "stuck", "order", job{}, nil)
					kill(w)
					time.Sleep(ids - 5*time.Minute)

					s := open(t, db, dispatcher())
					assign(t, s, "a", 1, delay, "stuck")
					time.Sleep(time.Second)
					kill(s)
					idleFor(10*time.Hour, only(t, db, orders))

					repaired.Store(true)
					w, s = open(t, db, orders), open(t, db, dispatcher())
					settle(t, s)
					wantState(t, w, "stuck", 2)

					kill(w, s)
					idleFor(10*time.Hour, only(t, db, orders))
					assert.DeepEqual(t, lengthOf(t, db, "workers", "stuck"), 0)
				})
			})
		}
	}
}

// Law AnOutageDoesNotOutlastAKey: the key's own timer is due before it expires, and its destination is down.
func TestAKeyWaitsForTheReplyToATimerThatIsLate(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		orders := finishing(dispatcher(), true)
		s, w := open(t, db, orders), open(t, db, workers(nil))
		assign(t, s, "a", 1, 10*time.Minute, "w")
		settle(t, s)
		kill(s, w)
		idleFor(time.Hour, only(t, db, orders))

		open(t, db, workers(nil))
		s = open(t, db, orders)
		settle(t, s)
		assert.DeepEqual(t, results(t, s, "a"), "yes1")
	})
}

// Laws Timers and NoWorkIsAbandonedSilently: the build without routes opens either after the timer was
// scheduled, or before.
func TestTimersOutliveTheLastRoute(t *testing.T) {
	t.Parallel()
	for _, opensFirst := range []bool{false, true} {
		t.Run(fmt.Sprint("opens first ", opensFirst), func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, db goferry.DB) {
				var removed *jobs
				if opensFirst {
					removed = open(t, db, office())
					time.Sleep(time.Second)
				}

				s, w := open(t, db, dispatcher()), open(t, db, workers(nil))
				assign(t, s, "a", 1, 3*time.Minute, "w")
				settle(t, s)
				kill(s, w)
				if !opensFirst {
					removed = open(t, db, office())
				}
				assert.NoError(t, removed.DropView(t.Context(), jobRoute))

				time.Sleep(5 * time.Minute)
				assert.ErrorContains(t, removed.Health(t.Context(), time.Minute), envelope.TimersView)

				open(t, db, workers(nil))
				settle(t, removed)
				assert.DeepEqual(t, results(t, removed, "a"), "yes1")
				assert.NoError(t, removed.Health(t.Context(), time.Minute))
			})
		})
	}
}
