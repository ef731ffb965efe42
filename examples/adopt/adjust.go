package adopt

import (
	"context"

	"github.com/goferry/goferry/outbox"
)

// Adjustment corrects the state of an account. Its ID, such as the number of a ticket, makes a retry safe.
type Adjustment struct {
	Account, ID string
	// Excess is the state's balance minus the sum of the entries. Postings do not change that difference, but you
	// must read both in one statement, as adjust_test.go does.
	Excess int64
}

func adjust(w Wallet, a Adjustment) (next Wallet, row Entry, rejection error) {
	if w.Unknown {
		return w, Entry{}, ErrUnknown
	}

	w.Balance -= a.Excess
	return w, Entry{Cents: 0, Balance: w.Balance, Ferried: true}, nil // The rows already have the right sum.
}

// Adjust corrects an account that is too busy for [Bank.Correct]. An adjustment queues for it like any posting.
// It gets an outbox of its own on the same table, so the running processes need no new code.
func (b *Bank) Adjust(ctx context.Context, a Adjustment) error {
	write := outbox.New(func(a Adjustment) string { return a.ID }, adjust, b.config)
	write = startingFromAccounts(write, b.pool)

	adjustments, err := outbox.Open(write, b.table, func(a Adjustment) string { return a.Account }, outbox.Options{})
	if err != nil {
		return err
	}
	defer adjustments.Close(ctx)

	outcome, err := adjustments.Submit(ctx, a)
	if err != nil {
		return err
	}
	return outcome.Result.Rejection
}
