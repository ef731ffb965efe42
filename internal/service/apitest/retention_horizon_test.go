package apitest_test

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
	"github.com/goferry/goferry/internal/service/erase"
	"github.com/goferry/goferry/internal/service/memengine"
)

func brokenIf(broken bool) error {
	if broken {
		return errBroken
	}
	return nil
}

// Laws RetentionRepeatsNoDelivery and OnlyFinishedKeysAreRemoved: the checkpoint of a route or a slot is
// stuck before its command to "b", so the next process repeats that. Meanwhile the sender, which has no
// policy, is not running.
func TestRetentionWaitsForTheSenderOfARoute(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		view    string
		delay   time.Duration
		removed bool
	}{{jobRoute, 0, false}, {envelope.TimersView, time.Second, false}, {jobRoute, 0, true}} {
		t.Run(fmt.Sprint(tt.view, " ", tt.removed), func(t *testing.T) {
			withMemoryDB(t, func(t *testing.T, _ goferry.DB) {
				db := &kinds{"office": memengine.New(), envelope.TimersOf("office"): memengine.New(), "workers": memengine.New(), "goferry.retention": memengine.New()}
				(*db)[erase.StartsOf("workers")] = memengine.New()
				var repaired atomic.Bool
				d, left := retaining(workers(func() error { return brokenIf(!repaired.Load()) })), 1
				if tt.removed {
					d.Finished, left = func(int) bool { return true }, 0
				}
				destination, sender := open(t, db, d), open(t, db, dispatcher())
				assign(t, sender, "a", 1, tt.delay, "stuck", "b")
				if time.Sleep(time.Minute); !tt.removed {
					submit(t, destination, "b", "last", job{}, nil)
				}
				kill(sender)
				time.Sleep(100 * time.Minute)
				assert.DeepEqual(t, db.rows(t, "workers", "b"), left+1)
				assert.ErrorContains(t, destination.Health(t.Context(), time.Hour), fmt.Sprintf("%q has not delivered", tt.view))

				repaired.Store(true)
				sender = open(t, db, dispatcher())
				settle(t, sender)
				assert.DeepEqual(t, results(t, sender, "a"), "yes1 yes1")
				wantState(t, destination, "b", left+1)
				kill(sender)
				time.Sleep(35 * time.Minute)
				assert.DeepEqual(t, db.rows(t, "workers", "b"), left)
				assert.NoError(t, destination.Health(t.Context(), time.Hour))
			})
		})
	}
}

// Law OnlyFinishedKeysAreRemoved: the balance 1 is finished, and in version 1 so is 2.
func TestRetentionRemovesFinishedKeys(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var repaired atomic.Bool
		var examined atomic.Int64
		d := bank(goferry.Subscription("slow", func(_ context.Context, e goferry.Entry[Event]) error {
			return brokenIf(e.Key == "held" && !repaired.Load())
		}))
		d.Finished = func(balance int) bool {
			if balance == 2 {
				examined.Add(1)
			}
			return balance == 1
		}
		_, err := goferry.Open(t.Context(), db, d)
		assert.ErrorContains(t, err, "needs Retention.IDs")
		s := open(t, db, retaining(d))
		after := func(minutes time.Duration, want ...string) {
			t.Helper()
			time.Sleep(minutes * time.Minute)
			assert.DeepEqual(t, slices.DeleteFunc([]string{"finished", "deleted", "rejected", "held", "open"}, func(key string) bool {
				log, _ := logsOf(s).Read(t.Context(), key)
				return log.Len == 0
			}), want)
		}
		for i, key := range []string{"finished", "deleted", "open", "open"} {
			submit(t, s, key, i, Deposit{1}, nil)
		}
		assert.NoError(t, s.Delete(t.Context(), "deleted"))
		submit(t, s, "rejected", 0, Transfer{"open", 1}, ErrFunds)
		followed := make(chan error, 1)
		go func() {
			for _, err := range s.Follow(t.Context(), "finished", 0) {
				if err != nil {
					followed <- err
				}
			}
		}()
		after(19, "finished", "deleted", "rejected", "open")
		submit(t, s, "held", 0, Deposit{1}, nil)
		after(30, "held", "open")
		assert.ErrorIs(t, <-followed, goferry.ErrTrimmed)
		assert.ErrorContains(t, s.Health(t.Context(), time.Hour), `"slow" is pending`)

		repaired.Store(true)
		assert.DeepEqual(t, submit(t, s, "finished", 0, Deposit{3}, nil).Offset, 0) // The retry runs again, from the zero state.
		wantState(t, s, "finished", 3)
		after(15, "finished", "open")
		assert.DeepEqual(t, examined.Load(), 1)

		kill(s)
		d.Version, d.Finished = 1, func(balance int) bool { return balance == 2 }
		d.Migrate = func(int, []byte) (int, error) { return 2, nil }
		s = open(t, db, retaining(d))
		after(5, "finished")
	})
}
