package adopt

import "context"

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
