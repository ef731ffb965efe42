package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// slowTable takes a second for each commit, so one wallet finishes 256 deposits a second.
type slowTable struct{ outbox.Table[Receipt] }

func (s slowTable) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	if pending {
		time.Sleep(time.Second)
	}
	return s.Table.Swap(ctx, key, token, body, pending)
}

func TestTheLimitsAdmitOnlyDepositsThatFinishInTime(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		booked, late := spike(t, limits)
		assert.Equal(t, late, 0)
		if booked < 2000 {
			t.Errorf("got %d booked deposits, want at least 2,000", booked)
		}

		if _, late := spike(t, ferry.Config{}); late == 0 {
			t.Error("no deposit missed its deadline without the limits")
		}
	})
}

// spike sends one wallet 1,000 deposits a second for ten seconds. It counts those that were booked, and those that were
// admitted but missed the deadline.
func spike(t *testing.T, lanes ferry.Config) (booked, late int64) {
	options := outbox.Options{Lanes: lanes, Logger: slog.New(slog.DiscardHandler)}
	wallets, err := outbox.Open(write, slowTable{outbox.InMemory[Receipt]()}, func(d Deposit) string { return d.Account }, options)
	assert.Must(t, err)
	defer wallets.Close(t.Context())

	var callers sync.WaitGroup
	var succeeded, timedOut atomic.Int64

	for id := range 10_000 {
		callers.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()

			switch _, err := wallets.Submit(ctx, Deposit{ID: fmt.Sprint(id), Account: "ann", Cents: 1}); {
			case err == nil:
				succeeded.Add(1)
			case errors.Is(err, context.DeadlineExceeded):
				timedOut.Add(1)
			default:
				assert.ErrorIs(t, err, ferry.ErrOverloaded)
			}
		})
		time.Sleep(time.Millisecond)
	}

	callers.Wait()
	return succeeded.Load(), timedOut.Load()
}
