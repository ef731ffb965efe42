package adopt

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
)

// BookWithSQL is the old code, which takes a transaction per posting. It answers like [Bank.BookWithOutbox].
func (b *Bank) BookWithSQL(ctx context.Context, p Posting) (balance int64, err error) {
	if p.ID == "" {
		return 0, ErrNoID
	}

	err = pgx.BeginFunc(ctx, b.pool, func(tx pgx.Tx) error {
		balance, err = bookInTx(ctx, tx, p)
		return err
	})
	return balance, err
}

// bookInTx changes a balance only together with the insert of an entry. That is why a trigger on entry can stop it.
func bookInTx(ctx context.Context, tx pgx.Tx, p Posting) (balance int64, err error) {
	err = tx.QueryRow(ctx, "SELECT balance FROM account WHERE id = $1 FOR NO KEY UPDATE", p.Account).Scan(&balance)
	if errors.Is(err, pgx.ErrNoRows) {
		return 0, ErrUnknown
	}
	if err != nil {
		return 0, err
	}

	var firstAnswer int64
	err = tx.QueryRow(ctx, "SELECT balance FROM entry WHERE account = $1 AND id = $2", p.Account, p.ID).Scan(&firstAnswer)
	if !errors.Is(err, pgx.ErrNoRows) {
		return firstAnswer, err
	}

	balance += p.Cents
	if balance < 0 {
		return 0, ErrFunds
	}

	_, err = tx.Exec(ctx, `
		WITH updated AS (UPDATE account SET balance = $4 WHERE id = $1)
		INSERT INTO entry (account, id, cents, balance) VALUES ($1, $2, $3, $4)`, p.Account, p.ID, p.Cents, balance)
	return balance, err
}
