package service_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/schedule"
)

// deafHandler returns a handler that ignores its context, and succeeds after the time takes.
func deafHandler(calls *atomic.Int64, takes time.Duration) service.Handler {
	return func(context.Context, *service.Model, ...service.Part) error {
		calls.Add(1)
		time.Sleep(takes)
		return nil
	}
}

func TestAHandlerThatSucceedsAfterItsDeadlineIsCalledOnce(t *testing.T) {
	for name, test := range map[string]struct {
		view              func(string, service.Handler) service.View
		takes, checkpoint time.Duration
	}{
		"a subscription":       {view: service.Subscription, takes: 90 * time.Second},
		"a batch subscription": {view: service.BatchSubscription, takes: 90 * time.Second},
		"almost two minutes":   {view: service.Subscription, takes: 119 * time.Second},
		"a slow store":         {view: service.Subscription, takes: 90 * time.Second, checkpoint: 1500 * time.Millisecond},
	} {
		runCase(t, name, func(db *database) {
			var calls atomic.Int64
			mail := withViews(test.view("mail", deafHandler(&calls, test.takes)))
			db.delay(opMove, test.checkpoint)

			b := db.open(mail)
			db.open(mail)
			b.apply("a", change{Add: 1})
			sleep(10 * time.Minute)

			assert.Equal(db, calls.Load(), 1)
			assert.Equal(db, db.checkpoint("a", "mail"), 1)
		})
	}
}

// Each write takes 900 ms, so one heartbeat is under way at the deadline.
func TestTheDeadlineDoesNotCutAHeartbeatShort(t *testing.T) {
	run(t, func(db *database) {
		var calls, cutShort atomic.Int64
		db.on(bankName, opMove, func(c call) error {
			wasRunning := c.ctx.Err() == nil
			err := schedule.Sleep(c.ctx, 900*time.Millisecond)
			if err != nil && wasRunning {
				cutShort.Add(1)
			}
			return err
		})

		b := db.open(withViews(service.Subscription("mail", deafHandler(&calls, 90*time.Second))))
		b.apply("a", change{Add: 1})
		sleep(2 * time.Minute)

		assert.Equal(db, cutShort.Load(), 0)
	})
}

func TestAHandlerThatFailsLiveLosesItsKey(t *testing.T) {
	run(t, func(db *database) {
		var hanging, healthy atomic.Int64
		b := db.open(withViews(service.Subscription("mail", deafHandler(&hanging, 3*time.Minute))))
		db.open(withViews(service.Subscription("mail", deafHandler(&healthy, 0))))
		b.apply("a", change{Add: 1})

		sleep(119 * time.Second)
		assert.NoError(db, b.Live())
		assert.Equal(db, healthy.Load(), 0)

		sleep(6 * time.Second)
		assert.ErrorContains(db, b.Live(), `view "mail"`)
		assert.ErrorContains(db, b.Live(), "the view's function or a call of the store has not returned")
		assert.Equal(db, healthy.Load(), 1)
		assert.Equal(db, db.checkpoint("a", "mail"), 1)
	})
}

func TestAClosedServiceSendsNoHeartbeatsForAnOverdueHandler(t *testing.T) {
	run(t, func(db *database) {
		var calls atomic.Int64
		b := db.open(withViews(service.Subscription("mail", deafHandler(&calls, 100*time.Second))))
		b.apply("a", change{Add: 1})
		sleep(70 * time.Second)

		ctx, cancel := context.WithTimeout(db.Context(), 10*time.Second)
		defer cancel()
		assert.ErrorIs(db, b.Close(ctx), context.DeadlineExceeded)

		assert.Equal(db, db.count(opMove, func() { sleep(15 * time.Second) }), 0)
	})
}

func TestAStoreThatHangsDoesNotFailLiveThroughAHeartbeat(t *testing.T) {
	run(t, func(db *database) {
		db.delay(opMove, time.Hour)
		m := &mailer{takes: time.Hour, sent: map[string]int{}}
		b := db.open(withViews(service.Subscription("mail", m.send)))
		b.apply("a", change{Add: 1})

		for range 200 {
			sleep(time.Second)
			assert.Must(db, b.Live())
		}
	})
}
