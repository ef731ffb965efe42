package retention_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/pace"
	"github.com/goferry/goferry/internal/service/envelope"
)

const (
	// skew is how long before the oldest pending delivery the horizon lies.
	skew = time.Hour
	// pause is the least time between two measurements.
	pause = 10 * time.Minute

	// orders is a service that sends to the shop.
	orders = "orders"

	messageID = "goferry:0123456789abcdef0123456789abcdef"
	routedID  = envelope.RoutePrefix + orders + ":1"
	timerID   = envelope.TimerPrefix + orders + ":1"
)

var routes = []string{envelope.RoutePrefix + "a", envelope.RoutePrefix + "b", envelope.RoutePrefix + "c"}

// receive stores a delivery in a key of the shop, and an entry after it that never expires.
func (db *database) receive(key, id string, age time.Duration) {
	db.add(key, id, age)
	db.add(key, "last", -ancient)
}

// recognizes reports whether key would take a repetition of its delivery for a duplicate.
func (db *database) recognizes(key, id string) bool {
	log, err := db.store(shop).ReadFor(db.Context(), key, []string{id})
	assert.Must(db, err)
	_, found := log.Find(id)
	return found
}

// send stores a delivered entry and then one of this age, which only the pending view has yet to deliver.
func (db *database) send(namespace, key, pending string, age time.Duration) {
	db.commit(namespace, key, "delivered", 2*ancient, envelope.Head{})
	db.commit(namespace, key, "pending", age, envelope.Head{})
	db.commit(namespace, key, "later", 0, envelope.Head{})
	for _, mark := range db.read(namespace, key).Marks {
		if mark.View == pending {
			db.advance(namespace, key, mark.View, 1)
		} else {
			db.advance(namespace, key, mark.View, 3)
		}
	}
}

// schedule stores a timer of orders in a slot that opened age ago, and returns the key of that.
func (db *database) schedule(age time.Duration) string {
	slot := envelope.Slot{Opens: time.Now().Add(-age)}.Key()
	db.register(envelope.TimersOf(orders), envelope.TimersView)
	db.commit(envelope.TimersOf(orders), slot, "timer", 2*ancient, envelope.Head{})
	return slot
}

// measure runs a pass that meets the senders, and three that measure their horizons.
func (p *process) measure() {
	p.pass()
	for range 3 {
		p.passAfter(pause)
	}
}

func TestADeliveryIsForgottenAfterThreeMeasurements(t *testing.T) {
	t.Parallel()
	for _, id := range []string{messageID, routedID, timerID, routedID + envelope.ReplySuffix} {
		runWithEachListing(t, id, func(db *database, p *process) {
			db.receive("k", id, ancient)
			p.Entries = time.Second
			p.pass()
			p.passAfter(time.Minute)

			for range 2 {
				p.passAfter(pause - time.Minute)
				assert.Equal(db, db.recognizes("k", id), true)
				p.passAfter(time.Minute)
			}
			assert.Equal(db, db.recognizes("k", id), false)
		})
	}
}

func TestADeliveryIsKeptForAnHourAndForIDs(t *testing.T) {
	t.Parallel()
	// The earliest of the three measurements counts, and IDs counts from the last pass.
	for ids, limit := range map[time.Duration]time.Duration{time.Minute: skew - pause, keepIDs: keepIDs - 3*pause} {
		runCase(t, ids.String(), func(db *database) {
			db.receive("older", routedID, limit+tick)
			db.receive("exact", routedID, limit)
			p := db.process()
			p.Entries, p.IDs = time.Minute, ids

			p.measure()
			assert.Equal(db, db.recognizes("older", routedID), false)
			assert.Equal(db, db.recognizes("exact", routedID), true)
		})
	}
}

// If any of these were not measured, the repetition of its delivery would be applied a second time.
func TestEveryPendingDeliveryOfASenderHoldsTheHorizon(t *testing.T) {
	t.Parallel()
	const age = 10 * time.Hour
	tests := []struct {
		name, id string
		pending  func(db *database)
	}{
		{"a message", messageID, func(db *database) {
			db.register(shop, envelope.MessagesView)
			db.send(shop, "sender", envelope.MessagesView, age)
		}},
		{"the first route", routedID, func(db *database) { db.send(orders, "o", routes[0], age) }},
		{"the second route", routedID, func(db *database) { db.send(orders, "o", routes[1], age) }},
		{"the last route", routedID, func(db *database) { db.send(orders, "o", routes[2], age) }},
		{"the oldest of several routes", routedID, func(db *database) {
			db.send(orders, "o1", routes[0], age/2)
			db.send(orders, "o2", routes[1], age)
			db.send(orders, "o3", routes[2], age/2)
		}},
		{"the oldest of several keys", routedID, func(db *database) {
			db.send(orders, "o1", routes[0], age/2)
			db.send(orders, "o2", routes[0], age)
			db.send(orders, "o3", routes[0], age/2)
		}},
		{"a route that schedules a timer", timerID, func(db *database) { db.send(orders, "o", routes[1], age) }},
		{"a slot", timerID, func(db *database) {
			db.schedule(age)
			db.schedule(-age)
		}},
	}
	for _, test := range tests {
		runCase(t, test.name, func(db *database) {
			db.receive("older", test.id, age+skew+tick)
			db.receive("exact", test.id, age+skew)
			db.register(orders, routes...)
			test.pending(db)
			if test.id == messageID {
				db.advance(shop, "older", envelope.MessagesView, 2)
				db.advance(shop, "exact", envelope.MessagesView, 2)
			}

			db.process().measure()
			assert.Equal(db, db.recognizes("older", test.id), false)
			assert.Equal(db, db.recognizes("exact", test.id), true)
		})
	}
}

func TestOnlyItsOwnDeliveriesHoldTheHorizonOfASender(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		const stuckID = envelope.RoutePrefix + "stuck:1"
		db.receive("from orders", routedID, ancient/2)
		db.receive("from stuck", stuckID, ancient/2)
		db.register(orders, routes[0], "a projection")
		db.send(orders, "o", "a projection", ancient)
		db.schedule(-time.Hour)
		db.register("stuck", routes[0])
		db.send("stuck", "s", routes[0], ancient)

		db.process().measure()
		assert.Equal(db, db.recognizes("from orders", routedID), false)
		assert.Equal(db, db.recognizes("from stuck", stuckID), true)
	})
}

func TestEachOfThreeMeasurementsHoldsTheHorizon(t *testing.T) {
	t.Parallel()
	for seen := range 3 {
		runCase(t, fmt.Sprint(seen), func(db *database) {
			db.receive("k", timerID, ancient)
			p := db.process()
			p.pass()
			for range seen {
				p.passAfter(pause)
			}

			slot := db.schedule(ancient)
			p.passAfter(pause)
			db.purge(envelope.TimersOf(orders), slot)

			for range 3 {
				assert.Equal(db, db.recognizes("k", timerID), true)
				p.passAfter(pause)
			}
			assert.Equal(db, db.recognizes("k", timerID), false)
		})
	}
}

func TestAMeasurementSeesWhatMovesMeanwhile(t *testing.T) {
	t.Parallel()
	const age = 10 * time.Hour
	tests := []struct {
		name, op string
		change   func(db *database)
		kept     bool
	}{
		{"a timer moves from its route to a slot", "behind", func(db *database) {
			db.schedule(age)
			db.advance(orders, "o", routes[0], 3)
		}, true},
		{"the key is delivered", "marks", func(db *database) { db.advance(orders, "o", routes[0], 3) }, false},
		{"the key is purged", "marks", func(db *database) { db.purge(orders, "o") }, false},
		{"the entry is delivered and trimmed", "entries", func(db *database) {
			db.advance(orders, "o", routes[0], 3)
			db.trim(orders, "o", 2)
		}, false},
	}
	for _, test := range tests {
		runCase(t, test.name, func(db *database) {
			db.receive("k", timerID, age)
			db.register(orders, routes[0])
			p := db.process()
			p.pass()
			p.passAfter(pause)
			p.passAfter(pause)

			db.send(orders, "o", routes[0], age)
			changed := false
			p.before = func(c call) error {
				if c.namespace == orders && c.op == test.op && !changed {
					changed = true
					test.change(db)
				}
				return nil
			}
			p.passAfter(pause)
			assert.Equal(db, changed, true)
			assert.Equal(db, db.recognizes("k", timerID), test.kept)
			assert.Equal(db, p.health() != "", test.kept)
		})
	}
}

func TestAFailedMeasurementDoesNotCount(t *testing.T) {
	t.Parallel()
	failing := []call{
		{namespace: orders, op: "any log"},
		{namespace: orders, op: "behind", key: routes[0]},
		{namespace: orders, op: "behind", key: routes[2]},
		{namespace: orders, op: "marks", key: "o1"},
		{namespace: orders, op: "entries", key: "o1"},
		{namespace: orders, op: "entries", key: "o2"},
		{namespace: envelope.TimersOf(orders), op: "behind", key: envelope.TimersView},
	}
	for _, broken := range failing {
		runCase(t, broken.op+" "+broken.key, func(db *database) {
			db.receive("k", routedID, ancient)
			db.register(orders, routes...)
			db.send(orders, "o1", routes[0], ancient/2)
			db.send(orders, "o2", routes[0], ancient/2)
			p := db.process()
			p.before = func(c call) error {
				if c.namespace == broken.namespace && c.op == broken.op && c.key == broken.key {
					return &backends.Error{Class: backends.ErrRefused, Err: errBroken}
				}
				return nil
			}

			p.measure()
			assert.Equal(db, db.recognizes("k", routedID), true)
			assert.Contains(db, p.health(), skipped(orders, ""))
			assert.Contains(db, p.health(), "broken")

			p.heal()
			for range 3 {
				assert.Equal(db, db.recognizes("k", routedID), true)
				p.passAfter(pause)
			}
			assert.Equal(db, db.recognizes("k", routedID), false)
		})
	}
}

func TestAMeasurementThatIsStoppedWhileItWaitsForItsRateDoesNotCount(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.receive("k", routedID, ancient)
		db.register(orders, routes[0])
		p := db.process()
		p.pass()
		p.passAfter(pause)
		p.passAfter(pause)

		time.Sleep(pause)
		db.send(orders, "o", routes[0], ancient)
		slow := db.process()
		slow.Pace = pace.New(1)
		slow.start()()

		p.pass()
		assert.Equal(db, db.recognizes("k", routedID), true)
	})
}

func TestAnIdleKeyLosesItsIDWhenTheHorizonPassesIt(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.add("k", routedID, ancient)
		db.add("k", "last", ancient)
		db.process().measure()
		assert.Equal(db, db.ids("k"), "last")
	})
}

func TestAStuckDeliveryIsReportedWhenItKeepsExpiredIDs(t *testing.T) {
	t.Parallel()
	report := skipped(orders, `expired IDs are kept, because "goferry:route:a" has not delivered an entry of "o1"`)
	tests := []struct {
		name     string
		ids, age time.Duration
		want     string
	}{
		{"as old as IDs", keepIDs, keepIDs, ""},
		{"older than IDs", keepIDs, keepIDs + tick, report},
		{"an hour old", time.Minute, skew, ""},
		{"older than an hour", time.Minute, skew + tick, report},
	}
	for _, test := range tests {
		runCase(t, test.name, func(db *database) {
			db.receive("k", routedID, ancient)
			p := db.process()
			p.Entries, p.IDs = time.Minute, test.ids
			p.pass()

			time.Sleep(pause)
			db.register(orders, routes[0])
			db.send(orders, "o1", routes[0], test.age)
			db.send(orders, "o2", routes[0], test.age)
			p.pass()
			assert.Equal(db, p.health(), test.want)

			// The report lasts until the next measurement.
			db.advance(orders, "o1", routes[0], 3)
			db.advance(orders, "o2", routes[0], 3)
			p.passAfter(pause / 2)
			assert.Equal(db, p.health(), test.want)
			p.passAfter(pause / 2)
			assert.Equal(db, p.health(), "")
		})
	}
}

func TestMessagesAreReportedUnderTheNameOfTheService(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.receive("k", messageID, ancient)
		p := db.process()
		p.pass()

		p.on("behind", envelope.MessagesView, fail)
		p.passAfter(pause)
		assert.Contains(db, p.health(), skipped(shop, ""))

		p.heal()
		db.register(shop, envelope.MessagesView)
		db.add("sender", "1", ancient)
		p.passAfter(pause)
		assert.Contains(db, p.health(), skipped(shop, "expired IDs are kept"))
	})
}

func TestNoHorizonIsNeededWhileIDsAreKept(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.receive("k", routedID, ancient)
		db.register(orders, routes[0])
		db.send(orders, "o", routes[0], ancient)
		p := db.process()
		measurements := func() int { return len(p.callsThat(func(c call) bool { return c.op == "any log" })) }

		p.IDs = 0
		p.pass()
		p.IDs = keepIDs
		p.passAfter(pause)
		assert.Equal(db, measurements(), 0)
		p.passAfter(pause)
		assert.Equal(db, measurements(), 1)
		assert.Contains(db, p.health(), "expired IDs are kept")

		p.IDs = 0
		p.passAfter(pause)
		assert.Equal(db, measurements(), 0)
		assert.Equal(db, p.health(), "")
	})
}

func TestIDsThatAHorizonKeepsAreNotAllReadAgain(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		for i := range 260 {
			db.add("k", fmt.Sprint(routedID, i), ancient)
		}
		db.add("k", "last", 0)
		p := db.process()
		p.pass()

		p.passAfter(pause)
		assert.Equal(db, p.opsOn("k"), "read, entries, ids")
		assert.Equal(db, strings.Count(db.ids("k"), "("), 260)
	})
}

func TestNoKeyIsRemovedBeyondAHorizon(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		db.add("delivered", routedID, ancient/2)
		db.register(orders, routes[0])
		db.send(orders, "o", routes[0], ancient)
		p := db.process().removing()
		p.measure()

		db.fill("waiting", ancient/2)
		p.passAfter(pause)
		db.advance(orders, "o", routes[0], 3)

		for range 3 {
			assert.Equal(db, db.ids("delivered"), routedID)
			assert.Equal(db, db.ids("waiting"), "0")
			p.passAfter(pause)
		}
		assert.Equal(db, db.ids("delivered"), "")
		assert.Equal(db, db.ids("waiting"), "")
	})
}

func TestHurryShortensTheMarginsOfTheHorizon(t *testing.T) {
	t.Parallel()
	run(t, func(db *database) {
		const hurry = 10
		db.receive("older", routedID, (skew-pause)/hurry+tick)
		db.receive("exact", routedID, (skew-pause)/hurry)
		p := db.process()
		p.Entries, p.IDs, p.Hurry = time.Second, time.Second, hurry

		p.pass()
		for range 3 {
			p.passAfter(pause / hurry)
		}
		assert.Equal(db, db.recognizes("older", routedID), false)
		assert.Equal(db, db.recognizes("exact", routedID), true)
	})
}
