package outbox_test

import (
	"errors"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// The reply is lost and the Swap refused within one attempt, so the fold sees only one error.
func TestWrappedErrors_ARefusedFallbackDoesNotHideALostCommit(t *testing.T) {
	t.Parallel()
	l, tx := newTxLedger(t, outbox.Config{Retry: noRetries})
	tx.driver = func(send func() error) error {
		assert.Must(t, send())
		tx.swapFault = func() error { return refusal(errThrottled) }
		return errors.New("connection reset")
	}

	err := assert.Err(l.call(payments(1, 2)...))

	assert.Equal(t, l.record().State.Entries, 2)
	assert.ErrorIs(t, err, backends.ErrUnknown)
	assert.ErrorIs(t, err, errThrottled)
	assert.Equal(t, errors.Is(err, backends.ErrRefused), false)
}

func TestATableThatOnlyRefusesStaysARefusal(t *testing.T) {
	t.Parallel()
	l, tx := newTxLedger(t, outbox.Config{Retry: noRetries})
	tx.driver = failingWith(refusal(errThrottled))
	tx.swapFault = func() error { return refusal(errThrottled) }

	err := assert.Err(l.call(payments(1, 2)...))

	assert.ErrorIs(t, err, backends.ErrRefused)
	assert.Equal(t, errors.Is(err, backends.ErrUnknown), false)
}
