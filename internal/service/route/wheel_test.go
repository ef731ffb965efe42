package route_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/relay"
	"github.com/goferry/goferry/internal/service/route"
	"github.com/goferry/goferry/projected"
)

// timers is the namespace with the slots of the shop.
var timers = envelope.TimersOf("shop")

// wheel is a running service with timers.
type wheel struct {
	*service
	relay *relay.Relay
	view  envelope.View
	stop  func()

	visits atomic.Int32 // of slots
}

// shopWithTimers starts a shop with a route to the bank.
func (db *database) shopWithTimers() (*wheel, *outlet) {
	w := &wheel{service: db.service("shop")}
	pay := w.route("pay", "bank")
	w.relay, w.view = w.Timers()
	w.relay.Sweeper.OnVisit = func(string, projected.Projection[string], error) { w.visits.Add(1) }
	assert.Must(db, w.view.Register(nil, db.Context()))
	w.stop = w.start(func(ctx context.Context) { _ = w.relay.Sweeper.Run(ctx) })
	return w, pay
}

func timer(command string, wait time.Duration) route.Send {
	send := answered("k", command)
	send.At = time.Now().Add(wait)
	return send
}

// schedule commits timers, and moves them to their slots.
func (o *outlet) schedule(sends ...route.Send) envelope.Row {
	row := o.send(sends...)
	assert.Must(o.from.db, o.deliver())
	sleep(0)
	return row
}

// slots returns the keys of all slots of the shop, in order.
func (db *database) slots() string {
	var keys []string
	for key, err := range db.logs(timers).Keys(db.Context()) {
		assert.Must(db, err)
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return strings.Join(keys, " ")
}

// pendingSlots returns the slots that have timers left.
func (db *database) pendingSlots() (slots []envelope.Slot) {
	for key, err := range db.logs(timers).Behind(db.Context(), envelope.TimersView) {
		assert.Must(db, err)
		slots = append(slots, envelope.SlotOf(key))
	}
	return slots
}

// deliveredSlot stores a slot whose only timer has fired, and returns its key.
func (db *database) deliveredSlot(age time.Duration) string {
	key, logs := envelope.Slot{Opens: time.Now().Add(-age)}.Key(), db.logs(timers)
	assert.Must(db, logs.Register(db.Context(), envelope.TimersView))
	db.commit(timers, key, "fired", &envelope.Entry{}, envelope.Head{State: envelope.ZeroState})

	mark, _ := db.read(timers, key).Mark(envelope.TimersView)
	assert.Must(db, assert.Err(logs.Move(db.Context(), key, mark, backends.Move{Shown: 1})))
	return key
}

func TestATimerFiresInTheSecondInWhichItIsDue(t *testing.T) {
	t.Parallel()
	for _, wait := range []time.Duration{time.Second, 127 * time.Second, 128 * time.Second, 191 * time.Second} {
		runCase(t, wait.String(), func(db *database) {
			send := timer("remind", wait)
			time.Sleep(300 * time.Millisecond)
			bank := db.started("bank")
			shop, pay := db.shopWithTimers()
			row := pay.schedule(send)
			assert.Equal(db, pay.mark().Behind, false)

			sleep(time.Until(send.At) - 1)
			assert.Equal(db, bank.got(), "")
			sleep(1)
			assert.Equal(db, bank.got(), "remind")
			assert.Equal(db, shop.got(), "accepted")

			assert.Equal(db, bank.letters[0].ID, envelope.RoutedID("shop", "pay", sender, row, 0, true))
			assert.Equal(db, shop.letters[0].To, sender)
			assert.Equal(db, shop.letters[0].Cause, envelope.Cause{ID: row.ID, Time: row.Entry.Time})
		})
	}
}

// The keys of slots are stored. Virtual time begins at 2000-01-01T00:00:00Z.
func TestATimerWaitsInTheLowestLevelThatReachesIt(t *testing.T) {
	t.Parallel()
	tests := map[int64]string{
		1:               "2000-01-01T00:00:01Z/0",
		127:             "2000-01-01T00:02:07Z/0",
		128:             "2000-01-01T00:01:36Z/1",
		8191:            "2000-01-01T02:14:56Z/1",
		8192:            "2000-01-01T01:27:28Z/2",
		250_000_000_000: envelope.Slot{Opens: time.Unix(3<<36-1<<35, 0), Level: 6}.Key(),
	}
	for seconds, want := range tests {
		runCase(t, want, func(db *database) {
			db.started("bank")
			_, pay := db.shopWithTimers()
			pay.schedule(route.Send{To: "k", Command: "remind", At: time.Unix(time.Now().Unix()+seconds, 0)})
			assert.Equal(db, db.slots(), want)
		})
	}
}

func TestADistantTimerMovesDownAcrossRestarts(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		bank := db.started("bank")
		shop, pay := db.shopWithTimers()
		send := timer("remind", 100*24*time.Hour)
		row := shop.newRow()
		row.Entry.Metadata, pay.sends = `{"trace":"1"}`, []route.Send{send}
		shop.commit(row)
		assert.Must(db, pay.deliver())

		for level := 3; level >= 0; level-- {
			shop.stop()
			slots := db.pendingSlots()
			if len(slots) != 1 || slots[0].Level != level || bank.got() != "" {
				db.Fatalf("got the slots %v and the commands %q, want one slot of level %d and no command", slots, bank.got(), level)
			}

			time.Sleep(time.Until(slots[0].Opens))
			shop, _ = db.shopWithTimers()
		}
		assert.Equal(db, time.Until(send.At), 0)
		assert.Equal(db, bank.got(), "remind")
		assert.Equal(db, bank.letters[0].Metadata, row.Entry.Metadata)
	})
}

// A slot opens too early if the clock of another process is behind.
func TestATimerMovesDownEvenIfItsLevelStillFits(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.started("bank")
		_, pay := db.shopWithTimers()
		pay.schedule(timer("remind", 10_000*time.Second))
		waiting := db.slots()
		row := db.rows(timers, waiting)[0]
		assert.Must(db, db.logs(timers).Delete(db.Context(), waiting, db.read(timers, waiting)))

		db.commit(timers, envelope.Slot{Opens: time.Now(), Level: 2}.Key(), row.ID, row.Entry, envelope.Head{State: envelope.ZeroState})
		sleep(time.Second)
		slots := db.pendingSlots()
		assert.Equal(db, len(slots), 1)
		assert.Equal(db, slots[0].Level, 1)
	})
}

func TestAnOverdueTimerFiresAtOnce(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		bank := db.started("bank")
		_, pay := db.shopWithTimers()
		time.Sleep(time.Second / 2)

		pay.schedule(timer("late", -time.Hour))
		assert.Equal(db, bank.got(), "late")
	})
}

func TestATimerThatIsScheduledTwiceIsStoredOnce(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.started("bank")
		_, pay := db.shopWithTimers()
		pay.send(timer("first", time.Minute), timer("second", time.Minute))
		stale := db.read("shop", sender)
		assert.Must(db, pay.deliver())

		_, _ = pay.view.Project(db.logs("shop"), db.Context(), sender, stale) // Its checkpoint conflicts.
		assert.Equal(db, db.read(timers, db.slots()).Len, 2)
	})
}

func TestTimersStayInTheirEntryUntilTheirSlotIsStored(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		bank := db.started("bank")
		shop, pay := db.shopWithTimers()
		pay.send(timer("first", -time.Hour))
		db.on(timers, "commit", func(call) error { return errAway })

		assert.ErrorIs(db, pay.deliver(), backends.ErrRefused)
		sleep(0)
		assert.Equal(db, pay.mark().Shown, 0)
		assert.Equal(db, bank.got(), "")

		db.heal()
		pay.schedule()
		assert.Equal(db, bank.got(), "first")

		shop.stop()
		pay.send(timer("second", time.Hour))
		assert.ErrorIs(db, pay.deliver(), ferry.ErrClosed)
		assert.Equal(db, pay.mark().Shown, 2)
	})
}

func TestAStuckTimerHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		bank := db.started("bank")
		bank.before = func(ctx context.Context, l relay.Letter) error {
			if textOf(l) == "stuck" {
				return hang(ctx)
			}
			return nil
		}
		_, pay := db.shopWithTimers()
		stuck, added := timer("stuck", time.Second), timer("added", time.Second)
		added.To = "other"
		pay.schedule(stuck, timer("beside", time.Second))

		sleep(1500 * time.Millisecond)
		assert.Equal(db, bank.got(), "beside")

		pay.schedule(added)
		sleep(100 * time.Millisecond)
		assert.Equal(db, bank.got(), "beside added")
	})
}

func TestWaitingTimersCostOneListingASecond(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.started("bank")
		shop, pay := db.shopWithTimers()
		var listings atomic.Int32
		db.on(timers, "behind", func(call) error {
			listings.Add(1)
			return nil
		})
		pay.schedule(timer("soon", time.Minute), timer("later", time.Hour))

		sleep(10 * time.Second)
		assert.Equal(db, listings.Load(), 10)
		assert.Equal(db, shop.visits.Load(), 0)
	})
}

func TestOnlyOpenSlotsCountAsLag(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.started("bank").before = func(context.Context, relay.Letter) error { return errBroken }
		shop, pay := db.shopWithTimers()
		pay.schedule(timer("due", time.Second), timer("waiting", time.Minute))

		sleep(4 * time.Second)
		lag, err := shop.view.Lag(nil, db.Context())
		assert.Must(db, err)
		assert.DeepEqual(db, lag, backends.Lag{Pending: 1, Entries: 1, Age: 3 * time.Second})
		assert.Equal(db, shop.view.Name, envelope.TimersView)
	})
}

// The clock may be set back between the listing of a slot and its visit.
func TestASlotThatIsVisitedEarlyDeliversNothing(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		bank := db.started("bank")
		shop, pay := db.shopWithTimers()
		pay.schedule(timer("remind", time.Minute))

		shop.relay.Sweeper.Wake(db.slots())
		sleep(5 * time.Second)
		assert.Equal(db, bank.got(), "")
		assert.Equal(db, len(db.pendingSlots()), 1)
		assert.NoError(db, shop.relay.Sweeper.Health())
	})
}

func TestATimerThatCannotBeDecodedStaysInItsSlot(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.shopWithTimers()
		key := envelope.Slot{Opens: time.Now()}.Key()
		db.commit(timers, key, "1", &envelope.Entry{Command: envelope.Value{Data: "[]"}}, envelope.Head{State: envelope.ZeroState})

		sleep(2 * time.Second)
		mark, _ := db.read(timers, key).Mark(envelope.TimersView)
		assert.Equal(db, mark.Shown, 0)
		if want := backends.ErrUndecodable.Error() + ": a timer: json"; !strings.Contains(mark.Stall, want) {
			db.Errorf("got the stall %q, want one with %q", mark.Stall, want)
		}
	})
}

func TestAStoppedServiceIsNoDestinationAndHasNoDeliveriesRunning(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		var running atomic.Int32
		db.started("bank").before = func(ctx context.Context, l relay.Letter) error {
			if l.To == "k" {
				return errBroken
			}
			running.Add(1)
			defer running.Add(-1)
			defer time.Sleep(time.Second)
			return hang(ctx)
		}
		shop, pay := db.shopWithTimers()
		stuck, added := timer("stuck", 0), timer("added", 0)
		added.To = "other"
		pay.schedule(stuck)
		pay.schedule(added)
		sleep(50 * time.Millisecond)

		shop.stop()
		assert.Equal(db, running.Load(), 0)

		back := db.service("post").route("back", "shop")
		back.send(answered("k", "returned"))
		assert.ErrorContains(db, back.deliver(), `the service "shop" is not open`)
	})
}

func TestDeliveredSlotsAreDeletedAtTheStartAndEveryMinute(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.started("bank").before = func(_ context.Context, l relay.Letter) error {
			if textOf(l) == "stuck" {
				return errBroken
			}
			return nil
		}
		db.deliveredSlot(time.Hour)
		_, pay := db.shopWithTimers()
		assert.Equal(db, db.slots(), "")

		const fired, kept = "2000-01-01T00:00:01Z/0 ", "2000-01-01T00:00:02Z/0 2000-01-01T00:01:30Z/0"
		pay.schedule(timer("fires", time.Second), timer("fires", 2*time.Second), timer("stuck", 2*time.Second), timer("waits", 90*time.Second))
		sleep(time.Minute - 1)
		assert.Equal(db, db.slots(), fired+kept)
		sleep(1)
		assert.Equal(db, db.slots(), kept)
	})
}

func TestATimerThatArrivesDuringADeletionKeepsItsSlot(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		shop, _ := db.shopWithTimers()
		key := db.deliveredSlot(0)
		db.on(timers, "delete", func(call) error {
			db.commit(timers, key, "late", &envelope.Entry{}, envelope.Head{State: envelope.ZeroState})
			return nil
		})

		shop.Collect(db.Context())
		assert.Equal(db, db.read(timers, key).Len, 2)
	})
}

func TestCollectContinuesAfterAnError(t *testing.T) {
	t.Parallel()
	for _, op := range []string{"list", "read", "delete"} {
		runCase(t, op, func(db *database) {
			shop, _ := db.shopWithTimers()
			key := db.deliveredSlot(0)
			var failed []call
			db.on(timers, op, func(c call) error {
				failed = append(failed, c)
				return errAway
			})

			shop.Collect(db.Context())
			assert.Equal(db, db.slots(), key)
			assert.ErrorIs(db, failed[0].ctx.Err(), context.Canceled)

			db.heal()
			shop.Collect(db.Context())
			assert.Equal(db, db.slots(), "")
		})
	}
}

func TestCollectIsBounded(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		shop, _ := db.shopWithTimers()
		shop.stop()
		for age := range 40 {
			db.deliveredSlot(time.Duration(age) * time.Second)
		}
		var deletions atomic.Int32
		db.on(timers, "delete", func(c call) error {
			deletions.Add(1)
			return hang(c.ctx)
		})

		began := time.Now()
		shop.Collect(db.Context())
		assert.Equal(db, time.Since(began), time.Minute)
		assert.Equal(db, deletions.Load(), 32)

		db.heal()
		shop.Collect(db.Context())
		assert.Equal(db, db.slots(), "")
	})
}

func TestCollectNeedsNoTimers(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		assert.Equal(db, assert.Recovered(func() { db.service("shop").Collect(db.Context()) }), nil)
	})
}
