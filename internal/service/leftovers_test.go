package service_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/projected"
)

// leaveTimer runs a build with a route only until it has scheduled a timer, which moves amount from "a" to "b".
func (db *database) leaveTimer(amount int, after time.Duration) {
	b := db.open(withRoutes("pay"))
	b.apply("a", change{Add: 10}, change{Add: -amount, Peer: "b", Via: "pay", After: after})
	b.close()
}

func (b bank) laggingViews() []string {
	b.db.Helper()

	lags, err := b.Lag(b.db.Context())
	assert.Must(b.db, err)
	return slices.Sorted(maps.Keys(lags))
}

func TestABuildWithoutRoutesFiresALeftoverTimerOnceAndOnTime(t *testing.T) {
	run(t, func(db *database) {
		db.leaveTimer(3, 5*time.Second)
		b := db.open()

		sleep(4 * time.Second)
		assert.Equal(db, b.balance("b"), 0)

		sleep(time.Second)
		assert.Equal(db, b.balance("b"), 3)

		sleep(time.Minute)
		assert.Equal(db, db.log("b").Len, 1)

		buckets, _, err := db.engine(timersNamespace).ListLogs(db.Context(), "")
		assert.Must(db, err)
		assert.EqualSlices(db, buckets, nil)
	})
}

func TestARejectedLeftoverTimerIsRefunded(t *testing.T) {
	run(t, func(db *database) {
		db.leaveTimer(-3, 2*time.Second)
		b := db.open()
		assert.Equal(db, b.balance("a"), 13)

		sleep(2 * time.Second)
		assert.Equal(db, b.balance("a"), 10)
		assert.Equal(db, db.lastRow("b").Entry.Rejection, string(overdrawn))
	})
}

func TestALeftoverTimerMovesDownTheWheel(t *testing.T) {
	run(t, func(db *database) {
		db.leaveTimer(3, 130*time.Second)
		b := db.open()

		sleep(130 * time.Second)
		assert.Equal(db, b.balance("b"), 3)
	})
}

func TestATimerThatIsLeftLaterIsFoundByTheNextSearch(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		db.leaveTimer(3, 5*time.Second)

		sleep(59 * time.Second)
		assert.Equal(db, b.balance("b"), 0)

		sleep(2 * time.Second)
		assert.Equal(db, b.balance("b"), 3)
	})
}

func TestASearchForTimersThatFailsOrHangsIsRepeated(t *testing.T) {
	for name, test := range map[string]struct {
		namespace, op string
		disturb       func(call) error
		wait          time.Duration
	}{
		"the keys cannot be listed":    {bankName, opList, func(call) error { return refused }, time.Minute},
		"the buckets cannot be listed": {timersNamespace, opList, func(call) error { return refused }, time.Minute},
		"a bucket cannot be read":      {timersNamespace, opMarks, func(call) error { return refused }, time.Minute},
		"a panic":                      {timersNamespace, opList, func(call) error { panic("broken") }, time.Minute},
		"a hang":                       {timersNamespace, opList, func(c call) error { return hang(c.ctx) }, 2 * time.Minute},
	} {
		runCase(t, name, func(db *database) {
			db.leaveTimer(3, time.Second)
			db.on(test.namespace, test.op, test.disturb)
			b := db.open()
			db.heal()

			sleep(test.wait - time.Second)
			assert.Equal(db, b.balance("b"), 0)

			sleep(2 * time.Second)
			assert.Equal(db, b.balance("b"), 3)
		})
	}
}

func hang(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestWithoutTimersABuildSearchesOnceAMinuteAndDoesNotScan(t *testing.T) {
	run(t, func(db *database) {
		b := db.open()
		monitor := func(d time.Duration) func() {
			return func() {
				sleep(d)
				assert.NoError(db, b.Health(db.Context(), time.Second))
				assert.EqualSlices(db, b.laggingViews(), []string{envelope.MessagesView})
			}
		}

		assert.Equal(db, len(db.callsDuring(timersNamespace, opList, monitor(time.Minute-1))), 0)
		assert.Equal(db, len(db.callsDuring(timersNamespace, opList, monitor(1))), 1)
		assert.Equal(db, len(db.callsDuring(timersNamespace, opScan, monitor(2*time.Second))), 0)
	})
}

func TestABuildWithRoutesDoesNotSearchForTimers(t *testing.T) {
	run(t, func(db *database) {
		db.leaveTimer(3, time.Hour)

		var b bank
		assert.Equal(db, len(db.callsDuring(timersNamespace, opMarks, func() {
			b = db.open(withRoutes("pay"))
			assert.NoError(db, b.Health(db.Context(), time.Second))
		})), 0)

		db.fail(timersNamespace, opList)
		sleep(time.Minute)
		assert.EqualSlices(db, b.laggingViews(), []string{envelope.MessagesView, "goferry:route:pay", envelope.TimersView})
	})
}

func TestALeftoverTimerThatIsStuckIsLoggedAndCountsAsLag(t *testing.T) {
	run(t, func(db *database) {
		db.leaveTimer(3, time.Second)
		b := db.open(beforeDecide(func(account, change) error { return errBroken }))
		assert.EqualSlices(db, b.laggingViews(), []string{envelope.MessagesView, payRoute, envelope.TimersView})
		assert.NoError(db, b.WaitIdle(db.Context()))

		sleep(3 * time.Second)
		assert.ErrorContains(db, b.Health(db.Context(), time.Second), `view "goferry:timers"`)
		assert.Equal(db, db.logged("view=goferry:timers") > 0, true)

		ctx, cancel := context.WithTimeout(db.Context(), 10*time.Millisecond)
		defer cancel()
		assert.ErrorContains(db, b.WaitIdle(ctx), envelope.TimersView)
	})
}

func TestAFailedSearchIsReportedAndNotRemembered(t *testing.T) {
	run(t, func(db *database) {
		db.fail(timersNamespace, opList)
		b := db.open()

		assert.ErrorContains(db, assert.Err(b.Lag(db.Context())), "look for timers")
		assert.ErrorContains(db, b.Health(db.Context(), time.Second), "look for the routes of other builds")

		db.heal()
		assert.NoError(db, b.Health(db.Context(), time.Second))
	})
}

func TestHealthReportsALaggingRouteOfAnotherBuild(t *testing.T) {
	run(t, func(db *database) {
		db.open(withRoutes("pay", "ship"), withViews(new(inbox).subscription("mail"))).close()
		b := db.open(withRoutes("ship"))
		b.apply("a", change{Add: 1})

		sleep(2 * time.Second)
		assert.NoError(db, b.Health(db.Context(), 2*time.Second))

		err := b.Health(db.Context(), time.Second)
		assert.ErrorIs(db, err, projected.ErrLate)
		assert.ErrorContains(db, err, `view "goferry:route:pay", which this build lacks`)

		// The subscription of the other build lags too, but it holds back no commands.
		assert.Must(db, b.DropView(db.Context(), "goferry:route:pay"))
		assert.NoError(db, b.Health(db.Context(), time.Second))
	})
}

func TestHealthReportsARouteThatAnotherProcessHasDropped(t *testing.T) {
	run(t, func(db *database) {
		b := db.open(withRoutes("pay", "ship"))
		b.apply("a", change{Add: 1})
		assert.Must(db, db.open().DropView(db.Context(), "goferry:route:ship"))

		problems := fmt.Sprint(b.Health(db.Context(), time.Hour))
		assert.Equal(db, problems, `goferry: view "goferry:route:ship" was dropped, although this process has it: `+
			"replace the process, or restart it only if the route should run again")
	})
}

func TestARouteOfAServiceWithoutKeysDoesNotCountAsDropped(t *testing.T) {
	run(t, func(db *database) {
		assert.NoError(db, db.open(withRoutes("pay")).Health(db.Context(), time.Second))
	})
}

func TestARouteWithUndeliveredCommandsCannotBeDropped(t *testing.T) {
	run(t, func(db *database) {
		sender := db.open(withViews(routeTo("shop", "pay")))
		sender.apply("a", change{Add: 5}, change{Add: -1, Peer: "b", Via: "pay"})
		sender.close()

		err := db.open().DropView(db.Context(), "goferry:route:pay")
		assert.ErrorIs(db, err, backends.ErrHeldUp)
		assert.ErrorContains(db, err, `"goferry:route:pay" has not delivered the commands of "a" at offset 1`)

		_, registered := db.log("a").Mark("goferry:route:pay")
		assert.Equal(db, registered, true)
	})
}

// Law NoWorkIsAbandonedSilently: the route is added and removed while the process that reports it runs.
func TestTheLagIncludesTheWorkOfOtherBuilds(t *testing.T) {
	run(t, func(db *database) {
		var pipeline service.Pipeline
		b := db.open(func(d *service.Definition) {
			d.Instrument = func(p service.Pipeline) (func() error, error) {
				pipeline = p
				return nil, nil
			}
		})

		canary := db.open(withViews(routeTo("shop", "pay")))
		canary.apply("a", change{Add: 5}, change{Add: -1, Peer: "b", Via: "pay"})
		canary.close()
		sleep(time.Minute)

		lags, err := b.Lag(db.Context())
		assert.Must(db, err)
		assert.Equal(db, lags[payRoute].Pending, 1)

		others, err := pipeline.LeftoverLags(db.Context())
		assert.Must(db, err)
		assert.DeepEqual(db, others, map[string]backends.Lag{payRoute: lags[payRoute]})

		assert.NoError(db, b.WaitIdle(db.Context())) // This process cannot deliver the route.

		db.fail(bankName, opList)
		sleep(time.Minute)
		assert.ErrorIs(db, assert.Err(pipeline.LeftoverLags(db.Context())), errAway)
	})
}

func TestADroppedRouteLeavesTheLagAtOnce(t *testing.T) {
	run(t, func(db *database) {
		db.open(withRoutes("pay")).apply("a", change{Add: 1})
		b := db.open()
		assert.EqualSlices(db, b.laggingViews(), []string{envelope.MessagesView, payRoute})

		assert.Must(db, b.DropView(db.Context(), payRoute))
		assert.EqualSlices(db, b.laggingViews(), []string{envelope.MessagesView})
	})
}

// Law NoWorkIsAbandonedSilently.
func TestAShortLivedBuildWithoutRoutesFiresTheTimersThatAreDue(t *testing.T) {
	run(t, func(db *database) {
		db.leaveTimer(3, 5*time.Second)
		sleep(time.Minute)

		slow := func(call) error {
			time.Sleep(100 * time.Millisecond)
			return nil
		}
		db.on(timersNamespace, opList, slow)
		db.on(timersNamespace, opEntries, slow)

		b := db.open()
		ctx, cancel := context.WithTimeout(db.Context(), 2*time.Second)
		defer cancel()

		assert.NoError(db, b.Close(ctx))
		assert.Equal(db, b.balance("b"), 3)
	})
}
