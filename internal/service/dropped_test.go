package service_test

import (
	"context"
	"errors"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/service/facts"
)

const payRoute = "goferry:route:pay"

// withEmptyPayRoute adds the route "pay" with a rule that sends nothing.
func withEmptyPayRoute(d *service.Definition) {
	nothing := func(*service.Model, string, envelope.Row) ([]service.Send, error) { return nil, nil }
	d.Views = append(d.Views, service.Route("pay", bankName, reflect.TypeFor[change](), nothing))
}

func (db *database) hasPayRoute() bool { return !envelope.Unregistered(db.log("a"), payRoute) }

// dropPayRoute runs a build without the route for just long enough to drop it.
func (db *database) dropPayRoute() {
	canary := db.open()
	assert.Must(db, canary.DropView(db.Context(), payRoute))
	canary.close()
}

// payLongAgo delivers a payment, and two hours later removes the payee with its IDs, so that it would accept it again.
func (db *database) payLongAgo() {
	b := db.open(withRoutes("pay"))
	b.apply("a", change{Add: 100}, pay("pay", 1))
	b.close()

	sleep(2 * time.Hour)
	db.purge("payee")
}

func (b bank) kill() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = b.Close(ctx) // It returns the error of ctx.
	synctest.Wait()
}

// Law ADroppedRouteRepeatsNothing.
func TestAProcessThatRunsThroughADropAndAReturnRepeatsNothing(t *testing.T) {
	run(t, func(db *database) {
		db.payLongAgo()
		running := db.open(withEmptyPayRoute)
		db.dropPayRoute()

		db.fail(bankName, opScan) // The process that brings the route back must not deliver it.
		db.open(withEmptyPayRoute).kill()
		db.heal()

		assert.Must(db, running.WaitIdle(db.Context()))
		assert.Equal(db, running.balance("payee"), 0)
	})
}

// Law ADroppedRouteRepeatsNothing.
func TestADetourObservesTheCutoff(t *testing.T) {
	run(t, func(db *database) {
		db.payLongAgo()
		running := db.open(withRoutes("pay"))
		db.dropPayRoute()

		// Another process seems to own the key, so only a detour delivers it.
		logs := db.logs(bankName)
		assert.Must(db, logs.Register(db.Context(), payRoute))
		db.once(bankName, opCommitted, func() error {
			mark, _ := db.log("a").Mark(payRoute)
			return assert.Err(logs.Move(db.Context(), "a", mark, backends.Move{}))
		})
		running.apply("a", pay("pay", 2))
		sleep(time.Second)

		mark, _ := db.log("a").Mark(payRoute)
		assert.Equal(db, mark.Shown, 0)
		assert.Equal(db, running.balance("payee"), 2)
	})
}

// Law ADroppedRouteRepeatsNothing.
func TestOnlyOldEntriesWaitForTheReadOfTheCutoff(t *testing.T) {
	run(t, func(db *database) {
		db.payLongAgo()
		b := db.open(withRoutes("pay"))
		db.dropPayRoute()

		db.fail(factsNamespace, opRead)
		assert.Must(db, db.logs(bankName).Register(db.Context(), payRoute))
		reads := db.callsDuring(factsNamespace, opRead, func() { b.apply("new", change{Add: 2}, pay("pay", 2)) })
		assert.Equal(db, len(reads), 0)

		sleep(5 * time.Second)
		assert.ErrorContains(db, b.Health(db.Context(), time.Second), payRoute)

		db.heal()
		assert.Must(db, b.WaitIdle(db.Context()))
		assert.Equal(db, b.balance("payee"), 2)
	})
}

// Law ADroppedRouteRepeatsNothing.
func TestAnOpenInTheMiddleOfADropDoesNotFixTheCutoff(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withRoutes("pay"))
		b.apply("a", change{Add: 100}, pay("pay", 1))
		b.close()
		sleep(time.Minute)

		db.once(factsNamespace, opCommitted, func() error {
			db.open(withEmptyPayRoute).close()
			return nil
		})
		db.dropPayRoute()
		sleep(2 * time.Hour)
		db.purge("payee")

		db.failOnce(factsNamespace, opCommit)
		b = db.open(withRoutes("pay"))
		assert.Must(db, b.WaitIdle(db.Context()))
		assert.Equal(db, b.balance("payee"), 0)
	})
}

// Law AnOperatorsMistakeIsRefusedOrUndone.
func TestAProcessThatSendsOnADroppedRouteRegistersItAgain(t *testing.T) {
	run(t, func(db *database) {
		db.payLongAgo()
		b := db.open(withViews(since(wholeHistory, routeTo(bankName, "other"))), withRoutes("pay"))
		db.dropPayRoute()
		assert.ErrorContains(db, b.Health(db.Context(), time.Hour), "was dropped")

		db.failOnce(bankName, opRegister)
		b.apply("a", pay("pay", 2))
		sleep(5 * time.Second)

		assert.Equal(db, b.balance("payee"), 2)
		assert.NoError(db, b.Health(db.Context(), time.Second))
		assert.Equal(db, db.logged(`sends commands on it" service=bank view=`+payRoute), 1)
	})
}

// Law AnOperatorsMistakeIsRefusedOrUndone: the command is committed after the drop has checked the route,
// and cannot be delivered for hours.
func TestACommandThatRacesWithADropIsDelivered(t *testing.T) {
	failForMinutes := func(op string) func(bank) {
		return func(b bank) {
			b.db.fail(bankName, op)
			sleep(3 * time.Minute)
			b.db.heal()
			sleep(time.Minute)
		}
	}

	for name, end := range map[string]func(bank){
		"the process closes":  bank.close,
		"the process runs on": func(bank) { sleep(time.Minute) },
		"checks fail":         failForMinutes(opList),
		"registrations fail":  failForMinutes(opRegister),
	} {
		runCase(t, name, func(db *database) {
			toShop := withViews(routeTo("shop", "pay"))
			b := db.open(toShop)
			b.apply("a", change{Add: 100})

			canary := db.open()
			db.once(bankName, opList, func() error {
				b.apply("a", pay("pay", 2))
				sleep(time.Second)
				return nil
			})
			assert.Must(db, canary.DropView(db.Context(), payRoute))
			canary.close()
			end(b)
			b.kill()
			sleep(2 * time.Hour)

			shop := db.open(withName("shop"))
			assert.Must(db, db.open(toShop).WaitIdle(db.Context()))
			assert.Equal(db, shop.balance("payee"), 2)
		})
	}
}

// Law AnOperatorsMistakeIsRefusedOrUndone: the other route may be the dropped one under a new name.
func TestARouteStaysDroppedWhileTheStoreHasAnUnknownOne(t *testing.T) {
	run(t, func(db *database) {
		db.payLongAgo()
		b := db.open(withRoutes("pay"))
		db.open(withViews(since(time.Now(), routeTo(bankName, "other")))).close()
		db.dropPayRoute()

		b.apply("a", pay("pay", 2))
		sleep(3 * time.Minute)
		assert.Equal(db, db.hasPayRoute(), false)
		assert.ErrorContains(db, b.Health(db.Context(), time.Hour), "was dropped")

		assert.Must(db, b.DropView(db.Context(), "goferry:route:other"))
		sleep(2 * time.Minute)
		assert.Equal(db, b.balance("payee"), 2)
	})
}

func TestARouteBecomesIdleWhileTheStoreHasAnUnknownOne(t *testing.T) {
	run(t, func(db *database) {
		db.open(withRoutes("other")).close()
		b := db.open(withRoutes("pay"))
		b.apply("a", change{Add: 100}, pay("pay", 1))
		sleep(2 * time.Minute)

		assert.Equal(db, db.count(opList, func() { sleep(2 * time.Minute) }), 0)
	})
}

// A deployment may drop an empty route before its last process has stopped.
func TestAnEmptyRouteStaysDropped(t *testing.T) {
	run(t, func(db *database) {
		db.payLongAgo()
		b := db.open(withEmptyPayRoute, withViews(since(wholeHistory, routeTo(bankName, "kept"))))
		db.dropPayRoute()

		b.apply("a", pay("pay", 1), pay("kept", 2))
		sleep(2 * time.Minute)
		b.close()
		assert.Equal(db, db.hasPayRoute(), false)
	})
}

// Its return would run the rule for the entries of the build that has removed it.
func TestARouteThatHasBecomeIdleStaysDropped(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withRoutes("pay"))
		b.apply("a", change{Add: 100}, pay("pay", 1))
		sleep(2 * time.Minute)

		db.dropPayRoute()
		b.close()
		assert.Equal(db, db.hasPayRoute(), false)
	})
}

// Law AnOperatorsMistakeIsRefusedOrUndone.
func TestARouteCannotBeDroppedBeforeItHasFinishedItsHistory(t *testing.T) {
	for name, test := range map[string]struct {
		start, added time.Duration // after the entry
		refused      bool
	}{
		"the entry is history":          {0, 30*time.Minute + time.Microsecond, true},
		"it is before the start":        {time.Microsecond, time.Hour, false},
		"a slow clock may have made it": {0, 30 * time.Minute, false},
	} {
		runCase(t, name, func(db *database) {
			b := db.open()
			b.apply("a", pay("pay", 0))
			b.close()
			backfilling := withViews(since(time.Now().Add(test.start), routeTo(bankName, "pay")))
			sleep(test.added)

			db.fail(bankName, opScan)
			db.open(backfilling).kill()
			db.heal()

			b = db.open()
			db.failOnce(factsNamespace, opRead)
			db.failOnce(factsNamespace, opEntries)
			assert.Equal(db, errors.Is(b.DropView(db.Context(), payRoute), backends.ErrHeldUp), test.refused)

			assert.Must(db, db.open(withEmptyPayRoute).WaitIdle(db.Context()))
			assert.NoError(db, b.DropView(db.Context(), payRoute))
		})
	}
}

func TestARegisteredRouteIsCheckedOnceAMinuteAfterItsFirstCommand(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withRoutes("pay"))
		minuteWith := func(c change) func() {
			return func() {
				for range 13 {
					b.apply("a", c)
					sleep(5 * time.Second)
				}
			}
		}

		assert.Equal(db, db.count(opList, minuteWith(change{Add: 10})), 0)
		assert.Equal(db, db.count(opList, minuteWith(pay("pay", 1))), 1)
		assert.Equal(db, db.count(opRegister, minuteWith(pay("pay", 1))), 0)
	})
}

// Law AnOperatorsMistakeIsRefusedOrUndone.
func TestASecondDropDoesNotHideTheCommandsSinceTheFirst(t *testing.T) {
	run(t, func(db *database) {
		db.payLongAgo()
		b := db.open(withRoutes("pay"))
		db.dropPayRoute()

		db.fail(bankName, opRegister)
		b.apply("a", pay("pay", 2))
		b.kill()
		db.heal()

		sleep(time.Minute)
		db.dropPayRoute()
		sleep(time.Hour)

		b = db.open(withRoutes("pay"))
		assert.Must(db, b.WaitIdle(db.Context()))
		assert.Equal(db, b.balance("payee"), 2)
	})
}

// Law AnOperatorsMistakeIsRefusedOrUndone.
func TestDroppingARouteThatNeverExistedHidesNoHistory(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		b.apply("a", change{Add: 100}, pay("pay", 2))
		b.close()
		sleep(time.Hour)
		db.dropPayRoute()

		assert.ErrorContains(db, assert.Err(db.tryOpen(withRoutes("pay"))), "is new")

		b = db.open(withViews(since(wholeHistory, routeTo(bankName, "pay"))))
		assert.Must(db, b.WaitIdle(db.Context()))
		assert.Equal(db, b.balance("payee"), 2)
	})
}

func TestADropThatCannotCheckOrRecordTheRouteKeepsIt(t *testing.T) {
	run(t, func(db *database) {
		db.payLongAgo()
		b := db.open()

		for _, c := range []call{{namespace: bankName, op: opScan}, {namespace: bankName, op: opList}, {namespace: factsNamespace, op: opCommit}} {
			db.fail(c.namespace, c.op)
			assert.ErrorIs(db, b.DropView(db.Context(), payRoute), errAway)
			assert.Equal(db, db.hasPayRoute(), true)
			db.heal()
		}
	})
}

func TestADropRemovesTheStartThatAnOlderReleaseHasLeft(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withViews(since(wholeHistory, routeTo(bankName, "pay"))))
		b.apply("a", change{Add: 1})
		b.close()
		assert.Must(db, db.logs(bankName).Drop(db.Context(), payRoute))

		db.dropPayRoute()
		start, err := db.logs(factsNamespace).Read(db.Context(), erase.StartPrefix+payRoute)
		assert.Must(db, err)
		assert.Equal(db, start.Len, 0)
	})
}

// Law ADroppedRouteRepeatsNothing: until its time of return is stored, the cutoff of a route moves with the clock.
func TestARouteWhoseReturnWasInterruptedGetsItsTimeOfReturn(t *testing.T) {
	for name, finish := range map[string]func(db *database, running bank){
		"from the running process": func(*database, bank) { sleep(2 * time.Minute) },
		"from the next Open": func(db *database, running bank) {
			running.kill()
			db.open(withRoutes("pay"))
		},
	} {
		runCase(t, name, func(db *database) {
			cutoffMoves := func() bool {
				before, err := facts.LastDrop(db.Context(), db.logs(factsNamespace), payRoute)
				assert.Must(db, err)
				sleep(time.Second)
				after, err := facts.LastDrop(db.Context(), db.logs(factsNamespace), payRoute)
				assert.Must(db, err)
				return before != after
			}

			db.payLongAgo()
			b := db.open(withRoutes("pay"))
			db.dropPayRoute()

			db.fail(factsNamespace, opCommit)
			b.apply("a", pay("pay", 2))
			sleep(90 * time.Second)
			assert.Equal(db, db.hasPayRoute(), true)
			assert.Equal(db, cutoffMoves(), true)

			db.heal()
			finish(db, b)
			assert.Equal(db, cutoffMoves(), false)
		})
	}
}
