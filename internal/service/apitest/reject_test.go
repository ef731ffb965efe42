package apitest_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

const ErrGivenUp = goferry.Rejection("given up")

// failingBank cannot decide a deposit of 1 until fixed is set.
func failingBank(fixed *atomic.Bool) goferry.Definition[int, Command, Event] {
	return bankWith(func(balance int, c Command) ([]Event, error) {
		if c == (Deposit{1}) && !fixed.Load() {
			return nil, errBroken
		}
		return decide(balance, c)
	})
}

func reject(t tb, s *Bank, key string, offset int64, want int, wantError error) {
	t.Helper()
	got, err := s.RejectMessages(t.Context(), key, offset, ErrGivenUp)
	assert.ErrorIs(t, err, wantError)
	assert.DeepEqual(t, got, want)
}

// Law Compensation.
func TestRejectMessages(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		s := open(t, db, failingBank(new(atomic.Bool)))
		submit(t, s, "a", 0, Deposit{10}, nil)
		submit(t, s, "a", 1, Transfer{"b", 1}, nil)
		submit(t, s, "a", 2, Transfer{"b", 2}, nil)
		time.Sleep(time.Hour)
		for _, wrong := range []int64{-1, 0, 2, 3, goferry.End} {
			reject(t, s, "a", wrong, 0, goferry.ErrInvalid)
		}
		reject(t, s, "b", 0, 0, goferry.ErrInvalid)
		_, err := s.RejectMessages(t.Context(), "a", 1, "")
		assert.ErrorIs(t, err, goferry.ErrInvalid)

		for range 2 {
			reject(t, s, "a", 1, 1, nil)
			settle(t, s)
			wantState(t, s, "a", 8)
			wantState(t, s, "b", 2)
		}
		reject(t, s, "a", 2, 0, nil)
		entries, err := s.History(t.Context(), "b", 0, 1)
		assert.NoError(t, err)
		assert.DeepEqual(t, [2]string{entries[0].From, string(entries[0].Rejection)}, [2]string{"a", "given up"})
	})
}

// Law Compensation.
func TestRejectMessagesToAnUnreadableReceiver(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		d := bank()
		d.Version = 1
		newer := open(t, db, d)
		submit(t, newer, "b", 1, Deposit{1}, nil)
		submit(t, newer, "b", 2, Deposit{1}, nil)
		trim(t, newer, "b", 1)
		assert.NoError(t, newer.Close(t.Context()))

		s := open(t, db, bank())
		submit(t, s, "a", 0, Deposit{10}, nil)
		submit(t, s, "a", 1, Transfer{"b", 5}, nil)
		time.Sleep(time.Minute)
		reject(t, s, "a", 1, 1, nil)
		settle(t, s)
		wantState(t, s, "a", 10)
		wantState(t, open(t, db, d), "b", 2)
	})
}

// Law Compensation: rejecting a compensation would send the money back and forth.
func TestAStuckCompensationCannotBeRejected(t *testing.T) {
	withMemoryDB(t, func(t *testing.T, db goferry.DB) {
		d := bank()
		one := d.Messages
		d.Messages = func(key string, e Event) []Message {
			if e == (Posted{7}) {
				panic("the refund fails")
			}
			return one(key, e)
		}
		s := open(t, db, d)
		submit(t, s, "a", 0, Deposit{10}, nil)
		submit(t, s, "b", 0, Deposit{limit}, nil)
		submit(t, s, "a", 1, Transfer{"b", 7}, nil)
		time.Sleep(time.Minute)
		_, err := s.RejectMessages(t.Context(), "b", 1, ErrGivenUp)
		assert.ErrorContains(t, err, "is a compensation")
	})
}

// Law Compensation: the receiver recovers just before any one of the operator's calls to an
// unreliable store.
func TestRejectRacesWithDelivery(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			db, fixed := goferry.Memory(), new(atomic.Bool)
			s := open(t, db, failingBank(fixed))
			submit(t, s, "a", 0, Deposit{10}, nil)
			submit(t, s, "a", 1, Transfer{"b", 1}, nil)
			time.Sleep(time.Second)

			calls, often := rapid.IntRange(1, 10).Draw(t, "calls"), faults.Rate{P: 0.2}
			writes := faults.Mix{Throttle: often, Lost: often, Late: often}
			f := faults.New(faults.Plan{Seed: rapid.Uint64().Draw(t, "seed"), Commit: writes, Clear: writes, Hook: func(e faults.Event) {
				if calls--; calls == 0 {
					fixed.Store(true)
					settle(t, s)
				}
			}})
			operator, err := openIdle(t.Context(), goferry.WithFaults(db, f), bank())
			assert.NoError(t, err)
			rejected, err := schedule.Retry(t.Context(), schedule.Recurs(10), func(ctx context.Context) (int, error) {
				return operator.RejectMessages(ctx, "a", 1, ErrGivenUp)
			})
			assert.NoError(t, err)
			fixed.Store(true)
			f.Land()
			settle(t, s)
			wantState(t, s, "a", 9+rejected)
			wantState(t, s, "b", 1-rejected)
		})
	})
}
