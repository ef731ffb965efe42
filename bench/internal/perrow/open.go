package perrow

import (
	"context"
	"errors"

	"github.com/goferry/goferry/outbox"
)

// withOpen returns a ledger on [outbox.Open] with all of its defaults. It is only for booking.
func withOpen(db engine) (ledger, error) {
	write := outbox.New(entry.id, book, outbox.Config{})
	accounts, err := outbox.Open(write, outbox.OnEngine[receipt](db.Engine), entry.key, outbox.Options{})
	if err != nil {
		return ledger{}, errors.Join(err, db.close())
	}

	return ledger{
		book: func(ctx context.Context, e entry) error {
			outcome, err := accounts.Submit(ctx, e)
			return errors.Join(err, outcome.Err)
		},
		bookAll: func(ctx context.Context, _ string, batch []entry) error {
			_, errs := accounts.SubmitAll(ctx, batch)
			return errors.Join(errs...)
		},
		close: func() error { return errors.Join(accounts.Close(context.Background()), db.close()) },
	}, nil
}
