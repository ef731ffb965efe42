package apitest_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/projected"
)

func TestOpposingTransfersWithOneSlot(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var commits atomic.Int64
		counted := faults.New(faults.Plan{Hook: func(e faults.Event) {
			if e.Op == faults.Commit {
				commits.Add(1)
			}
		}})
		d := bank()
		d.Lanes.MaxInFlight = 1
		s := open(t, goferry.WithFaults(slow(db, 1), counted), d)
		submit(t, s, "a", "seed", Deposit{300}, nil)
		submit(t, s, "b", "seed", Deposit{300}, nil)
		var callers sync.WaitGroup
		for id := range 100 {
			callers.Go(func() { submit(t, s, "a", id, Transfer{"b", 2}, nil) })
			callers.Go(func() { submit(t, s, "b", id, Transfer{"a", 1}, nil) })
		}
		callers.Wait()
		settle(t, s)
		wantState(t, s, "a", 200)
		wantState(t, s, "b", 400)
		if got := commits.Load(); got > 20 {
			t.Errorf("got %d commits for 200 transfers, want batches", got)
		}
	})
}

// Law Compensation.
func TestCompensationCannotBeRejected(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, slow(db, 1), bank())
		submit(t, s, "a", 1, Deposit{limit}, nil)
		submit(t, s, "b", 1, Deposit{limit}, nil)
		submit(t, s, "a", 2, Transfer{"b", 7}, nil)
		submit(t, s, "a", 3, Deposit{7}, nil)
		settle(t, s)
		wantState(t, s, "a", limit+7)
		wantState(t, s, "b", limit)
	})
}

// Law ExactlyOnceMessages.
func TestStuckMessage(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		d := bankWith(func(balance int, c Command) ([]Event, error) {
			if c == (Deposit{1}) {
				return nil, errBroken
			}
			return decide(balance, c)
		})
		d.Lanes.Linger = arrange.Linger
		s := open(t, db, d)
		arrange.OneBatch(t,
			func() { submit(t, s, "a", 0, Deposit{10}, nil) },
			func() { submit(t, s, "a", 1, Transfer{"b", 1}, nil) },
			func() { submit(t, s, "a", 2, Transfer{"b", 2}, nil) },
		)
		time.Sleep(2 * time.Minute)
		wantState(t, s, "b", 0) // The second message must not overtake.
		assert.ErrorIs(t, s.Health(t.Context(), time.Minute), projected.ErrLate)
		log, err := logsOf(s).Read(t.Context(), "a")
		assert.NoError(t, err)
		mark, _ := log.Mark("goferry:messages")
		assert.DeepEqual(t, mark.Stall, `message to "b": broken`)
		_, err = s.Trim(t.Context(), "a", goferry.End)
		assert.ErrorIs(t, err, backends.ErrHeldUp)

		settle(t, open(t, db, bank())) // A fixed build takes over.
		wantState(t, s, "b", 3)
		assert.NoError(t, s.Health(t.Context(), time.Minute))
	})
}

func TestMoreMessagesThanTheQueueHolds(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		d := bank()
		one := d.Messages
		d.Messages = func(key string, e Event) []Message { return slices.Repeat(one(key, e), 50) }
		d.Lanes.MaxQueued = 8
		s := open(t, slow(db, 1), d)
		submit(t, s, "a", 1, Deposit{1}, nil)
		submit(t, s, "a", 2, Transfer{"b", 1}, nil)
		settle(t, s)
		wantState(t, s, "b", 50)
	})
}

// Law ExactlyOnceMessages.
func TestABuildWithoutMessagesDeliversPendingOnes(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		var fixed atomic.Bool
		d := bankWith(func(balance int, c Command) ([]Event, error) {
			if c == (Deposit{1}) && !fixed.Load() {
				return nil, errBroken
			}
			return decide(balance, c)
		})
		silent := d
		silent.Messages = nil
		s := open(t, db, silent)
		submit(t, s, "a", 1, Deposit{10}, nil)
		settle(t, s)
		log, err := logsOf(s).Read(t.Context(), "a")
		assert.NoError(t, err)
		assert.DeepEqual(t, len(log.Marks), 0)

		sender := open(t, db, d)
		submit(t, sender, "a", 2, Transfer{"b", 1}, nil)
		assert.NoError(t, sender.Close(t.Context()))
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		assert.ErrorIs(t, s.WaitIdle(ctx), context.DeadlineExceeded)
		assert.ErrorIs(t, s.Health(t.Context(), time.Minute), projected.ErrLate)
		lags, err := s.Lag(t.Context())
		assert.NoError(t, err)
		assert.DeepEqual(t, lags["goferry:messages"].Pending, 1)

		fixed.Store(true)
		settle(t, s)
		wantState(t, s, "b", 1)
	})
}

// Law ExactlyOnceMessages: the messages of one entry arrive in the order of its events.
func TestMessagesFollowTheirEvents(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, bankWith(func(balance int, command Command) ([]Event, error) {
			if _, ok := command.(Transfer); ok {
				return []Event{Sent{"b", limit}, Sent{"b", 1}}, nil // Only the first fits.
			}
			return decide(balance, command)
		}))
		submit(t, s, "a", 1, Transfer{}, nil)
		settle(t, s)
		wantState(t, s, "b", limit)
	})
}
