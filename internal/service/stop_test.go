package service_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service"
	"github.com/goferry/goferry/schedule"
)

// mailer is a subscriber whose effect comes at the beginning of a call, so that a cancelled call has had it too.
type mailer struct {
	takes time.Duration

	mu   sync.Mutex
	sent map[string]int // guarded by mu; by key and offset
}

func (m *mailer) send(ctx context.Context, _ *service.Model, parts ...service.Part) error {
	m.mu.Lock()
	for _, part := range parts {
		for _, row := range part.Rows {
			m.sent[fmt.Sprint(part.Key, "/", row.Pos)]++
		}
	}
	m.mu.Unlock()

	return schedule.Sleep(ctx, m.takes)
}

// delay makes each call of op take some time, unless its context ends.
func (db *database) delay(op string, d time.Duration) {
	db.on(bankName, op, func(c call) error { return schedule.Sleep(c.ctx, d) })
}

func TestCloseWithABacklogRepeatsNothing(t *testing.T) {
	for name, test := range map[string]struct {
		view              func(string, service.Handler) service.View
		keys, entries     int
		takes, checkpoint time.Duration
	}{
		"a subscription":       {view: service.Subscription, keys: 80, entries: 20, takes: 300 * time.Millisecond},
		"a slow subscription":  {view: service.Subscription, keys: 2, entries: 8, takes: 1900 * time.Millisecond},
		"a batch subscription": {view: service.BatchSubscription, keys: 1, entries: 1200, takes: 1900 * time.Millisecond},
		"a slow store":         {view: service.Subscription, keys: 2, entries: 20, takes: 330 * time.Millisecond, checkpoint: 1500 * time.Millisecond},
	} {
		runCase(t, name, func(db *database) {
			m := &mailer{takes: test.takes, sent: map[string]int{}}
			mail := withViews(test.view("mail", m.send))
			db.delay(opMove, test.checkpoint)

			b := db.open(mail)
			for key := range test.keys {
				b.apply(fmt.Sprint(key), slices.Repeat([]any{change{Add: 1}}, test.entries)...)
			}
			b.close()
			if len(m.sent) == test.keys*test.entries {
				db.Fatal("Close has delivered the whole backlog")
			}

			next := db.open(mail)
			assert.Must(db, next.WaitIdle(db.Context()))
			next.close()

			assert.Equal(db, len(m.sent), test.keys*test.entries)
			assert.Equal(db, slices.Max(slices.Collect(maps.Values(m.sent))), 1)
			assert.Equal(db, db.logged("level=WARN")+db.logged("level=ERROR"), 0)
		})
	}
}

// The second call begins after 4.5 s, and hangs.
func TestCloseWaitsForACallOnlyWithinLimits(t *testing.T) {
	for name, test := range map[string]struct{ deadline, want time.Duration }{
		"until the call is two seconds old": {deadline: time.Hour, want: 6500 * time.Millisecond},
		"until shortly before the deadline": {deadline: 7 * time.Second, want: 5500 * time.Millisecond},
	} {
		runCase(t, name, func(db *database) {
			m := &mailer{takes: 4500 * time.Millisecond, sent: map[string]int{}}
			b := db.open(withViews(service.Subscription("mail", m.send)))
			b.apply("a", change{Add: 1}, change{Add: 1})

			ctx, cancel := context.WithTimeout(db.Context(), test.deadline)
			defer cancel()

			began := time.Now()
			assert.NoError(db, b.Close(ctx))
			assert.Equal(db, time.Since(began), test.want)
		})
	}
}

func TestCloseBeginsNoCallAfterFiveSeconds(t *testing.T) {
	run(t, func(db *database) {
		m := &mailer{takes: 30 * time.Millisecond, sent: map[string]int{}}
		b := db.open(withViews(service.Subscription("mail", m.send)))
		b.apply("a", slices.Repeat([]any{change{Add: 1}}, 200)...)

		b.close()
		assert.Equal(db, len(m.sent), 167)
		assert.Equal(db, db.checkpoint("a", "mail"), 167)
	})
}

// The calls end one after another over 40 s, and each is followed by a slow write.
func TestCloseDoesNotWaitForOneOldCallAfterAnother(t *testing.T) {
	run(t, func(db *database) {
		var began atomic.Int64
		mail := service.Subscription("mail", func(ctx context.Context, _ *service.Model, _ ...service.Part) error {
			return schedule.Sleep(ctx, time.Duration(began.Add(1))*time.Second)
		})
		db.delay(opMove, 1500*time.Millisecond)

		b := db.open(withViews(mail))
		for key := range 40 {
			b.apply(fmt.Sprint(key), change{Add: 1})
		}

		closing := time.Now()
		b.close()

		// After 11 s Close cancels the deliveries, which then get one more second for their checkpoints.
		assert.Equal(db, time.Since(closing), 12*time.Second)
	})
}
