package service_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/projected"
)

func TestHealthReportsEachViewThatLagsTooMuch(t *testing.T) {
	run(t, func(db *database) {
		var broken inbox
		broken.failFrom(0)
		b := db.open(withViews(broken.subscription("second"), broken.subscription("first"), new(inbox).subscription("fine")))
		b.apply("a", change{Add: 1})
		sleep(2 * time.Second)

		lags, err := b.Lag(db.Context())
		assert.Must(db, err)
		assert.EqualSlices(db, []int64{lags["first"].Pending, lags["second"].Pending, lags["fine"].Pending}, []int64{1, 1, 0})
		assert.NoError(db, b.Health(db.Context(), 2*time.Second))

		err = b.Health(db.Context(), time.Second)
		assert.ErrorIs(db, err, projected.ErrLate)
		assert.ErrorContains(db, err, `view "first"`)
		assert.ErrorContains(db, err, "\n"+`goferry: view "second"`)
		assert.NoError(db, b.Live())
	})
}

func TestAnOutageFailsHealthButNotLive(t *testing.T) {
	for _, op := range []string{opRead, opLag} {
		runCase(t, op, func(db *database) {
			b := db.open()
			db.fail(bankName, op)

			assert.ErrorIs(db, b.Health(db.Context(), time.Hour), errAway)
			assert.NoError(db, b.Live())
		})
	}
}

func TestLiveFailsOnceABatchOrAViewHasIgnoredItsContextForAMinute(t *testing.T) {
	shortTimeouts := func(d *service.Definition) {
		d.Lanes.BatchTimeout = time.Second
		instrumented(func(p service.Pipeline) {
			for _, sweeper := range p.Sweepers {
				sweeper.Timeout = time.Second
			}
		})(d)
	}

	for want, hanging := range map[string]func(proceed chan error) option{
		"batches hang": func(proceed chan error) option {
			return beforeDecide(func(account, change) error { return <-proceed })
		},
		"a visit of the sweeper": func(proceed chan error) option {
			return withViews(service.Subscription("mail", calling(func(context.Context) error { return <-proceed })))
		},
	} {
		runCase(t, want, func(db *database) {
			proceed := make(chan error)
			defer close(proceed)
			b := db.open(shortTimeouts, hanging(proceed))
			background(func() error { return assert.Err(b.submit("a", "1", change{})) })

			sleep(time.Minute)
			assert.NoError(db, b.Live())

			sleep(2 * time.Second)
			assert.ErrorContains(db, b.Live(), want)
		})
	}
}

// polling is an engine that reports a lag of 7 keys for each view that it polls.
type polling struct{ engine }

func (p polling) PollLags(ctx context.Context, views []string) ([]backends.Lag, error) {
	return slices.Repeat([]backends.Lag{{Pending: 7}}, len(views)), p.enter(ctx, opPoll, "")
}

const opPoll = "poll"

func TestMonitoringPollsButWaitIdleAndTheTimersDoNot(t *testing.T) {
	for name, prepare := range map[string]func(*database) bank{
		"own timers": func(db *database) bank { return db.open(withRoutes("pay")) },
		"leftover timers": func(db *database) bank {
			db.leaveTimer(1, time.Hour)
			return db.open()
		},
	} {
		runCase(t, name, func(db *database) {
			db.wrap = func(e engine) durable.Kind { return polling{e} }
			b := prepare(db)

			lags, err := b.Lag(db.Context())
			assert.Must(db, err)
			assert.Equal(db, lags[envelope.MessagesView].Pending, 7)
			assert.Equal(db, lags[envelope.TimersView].Pending, 0)

			assert.Equal(db, db.count(opRead, func() { assert.NoError(db, b.Health(db.Context(), time.Hour)) }), 0)
			assert.Equal(db, db.count(opPoll, func() { assert.NoError(db, b.WaitIdle(db.Context())) }), 0)

			db.fail(bankName, opPoll)
			assert.ErrorIs(db, b.Health(db.Context(), time.Hour), errAway)

			db.heal()
			db.fail(timersNamespace, opScan)
			assert.ErrorIs(db, assert.Err(b.Lag(db.Context())), errAway)
		})
	}
}

func TestWaitIdleOutlastsFailuresAndEndsWithClose(t *testing.T) {
	run(t, func(db *database) {
		var view inbox
		view.failFrom(0)
		b := db.open(withViews(view.subscription("mail")))
		b.apply("a", change{Add: 1})

		db.failOnce(bankName, opLag)
		idle := background(func() error { return b.WaitIdle(db.Context()) })
		sleep(time.Second)
		assert.Equal(db, len(idle), 0)

		view.heal()
		assert.NoError(db, <-idle)
		assert.Equal(db, view.got(), "a0")

		b.close()
		assert.ErrorIs(db, b.WaitIdle(db.Context()), ferry.ErrClosed)
	})
}

func TestWaitIdleNoticesACommitDuringItsCheck(t *testing.T) {
	run(t, func(db *database) {
		var first inbox
		first.failFrom(0)
		b := db.open(withViews(first.subscription("first"), new(inbox).subscription("last")))

		// The commit gives work to a view whose lag has been read.
		db.on(bankName, opLag, func(c call) error {
			if c.key == "last" && db.log("a").Len == 0 {
				assert.NoError(db, assert.Err(b.submit("a", "1", change{Add: 1})))
				time.Sleep(time.Millisecond)
			}
			return nil
		})

		idle := background(func() error { return b.WaitIdle(db.Context()) })
		sleep(time.Second)
		assert.Equal(db, len(idle), 0)

		first.heal()
		assert.NoError(db, <-idle)
	})
}
