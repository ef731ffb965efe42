package adopt

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/backends"
)

// storeStates stores the state of every account, so that a later build can do without outbox.StartFrom. Call it only after the
// switch, because the states of accounts that the old code still changes would go stale. It can run beside the writers, and be
// repeated.
//
// Without StartFrom, an account that is opened later starts at zero, and only the foreign key refuses an unknown one. A second
// adoption needs StartFrom again.
func (b *Bank) storeStates(ctx context.Context) error {
	rows, _ := b.pool.Query(ctx, "SELECT id FROM account") // CollectRows returns its error.
	accounts, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		return err
	}

	for _, account := range accounts {
		err = b.storeState(ctx, account)
		if err != nil {
			return err
		}
	}
	return nil
}

func (b *Bank) storeState(ctx context.Context, account string) error {
	record, err := b.write.Fold.Read(b.table, ctx, account)
	if err != nil || record.State.Unknown { // A stored Unknown would keep the account from being opened again.
		return err
	}

	_, err = b.write.Fold.Write(b.table, ctx, account, record, record)
	if errors.Is(err, backends.ErrConflict) { // A posting has stored the state meanwhile.
		return nil
	}
	return err
}

// deleteAccount removes an account with its entries and its state. First stop its postings, and wait as
// docs/rows.md#deleting-a-key says. After an error, call it again.
func (b *Bank) deleteAccount(ctx context.Context, account string) error {
	// The engine's Delete needs a record, which an idle account lacks. And StartFrom would bring back an account that stayed.
	_, err := b.pool.Exec(ctx, `
		WITH entries AS (DELETE FROM entry WHERE account = $1)
		DELETE FROM account WHERE id = $1`, account)
	if err != nil {
		return err
	}

	record, err := b.engine.Read(ctx, account)
	if err != nil || record.Fence == 0 {
		return err
	}
	return b.engine.Delete(ctx, account, record.Fence)
}
