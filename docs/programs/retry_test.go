package programs_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

// Row is the name that the README's program gives its rows.
type Row = Total

// submitWithRetries is the loop of the README.
func submitWithRetries(ctx context.Context, wallets *outbox.Outbox[Total, Deposit, Row], deposit Deposit) (outbox.Outcome[Row], error) {
	backoff := schedule.Exponential(100 * time.Millisecond).Jittered().And(schedule.Recurs(5))

	outcome, err := schedule.Retry(ctx, backoff, func(ctx context.Context) (outbox.Outcome[Row], error) {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()

		return wallets.Submit(ctx, deposit) // Every attempt has the same ID.
	})

	return outcome, err
}

// lateReply is a table that applies its first write at once, but replies only after a delay.
type lateReply struct {
	outbox.Table[Row]
	delay   time.Duration
	written atomic.Bool
}

func (l *lateReply) Swap(ctx context.Context, key, token string, body []byte, pending bool) (string, error) {
	next, err := l.Table.Swap(ctx, key, token, body, pending)

	first := !l.written.Swap(true)
	if first {
		time.Sleep(l.delay)
	}
	return next, err
}

// withLateReply returns an outbox for the one account "ann", whose first write takes this long.
func withLateReply(t *testing.T, delay time.Duration) *outbox.Outbox[Total, Deposit, Row] {
	write := outbox.New(Deposit.Ident, credit, outbox.Config{})
	table := &lateReply{Table: outbox.InMemory[Row](), delay: delay}

	wallets, err := outbox.Open(write, table, func(Deposit) string { return "ann" }, outbox.Options{})
	assert.Must(t, err)
	t.Cleanup(func() { assert.NoError(t, wallets.Close(context.Background())) })

	return wallets
}

func TestARetryAfterATimeoutGetsTheStoredRow(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		wallets := withLateReply(t, 3*time.Second)

		outcome, err := submitWithRetries(t.Context(), wallets, Deposit{ID: "a", Cents: 500})

		assert.Must(t, err)
		assert.Equal(t, outcome.Result.Duplicate, true)
		assert.Equal(t, outcome.Result.Row.Cents, 500)
		assert.Equal(t, assert.Value(wallets.State(t.Context(), "ann")).Cents, 500)
	})
}

func TestADepositCanBeStoredAlthoughAllAttemptsTimeOut(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		wallets := withLateReply(t, 25*time.Second)

		_, err := submitWithRetries(t.Context(), wallets, Deposit{ID: "a", Cents: 500})

		assert.ErrorIs(t, err, context.DeadlineExceeded)
		assert.Equal(t, assert.Value(wallets.State(t.Context(), "ann")).Cents, 500)
	})
}

func TestTheRetriesStopAtABadInput(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		wallets := withLateReply(t, 0)
		start := time.Now()

		_, err := submitWithRetries(t.Context(), wallets, Deposit{ID: "", Cents: 500})

		assert.Equal(t, failure.IsBadInput(err), true)
		assert.Equal(t, time.Since(start), 0)
	})
}
