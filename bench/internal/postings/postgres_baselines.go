package postings

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// pgFind looks up an ID as an ordered range, so that the planner cannot choose the primary key.
const pgFind = `SELECT pos, balance FROM statement WHERE account = $1 AND id BETWEEN $2 AND $2 ORDER BY id LIMIT 1`

// direct returns the open function of a baseline that handles each request by itself.
func (p pg) direct(post func(context.Context, *pgxpool.Pool, posting) (result, error)) func(context.Context, *client) (process, error) {
	return func(ctx context.Context, c *client) (process, error) {
		pool, err := p.connect(ctx, c)
		return process{post: func(ctx context.Context, p posting) (result, error) { return post(ctx, pool, p) }}, err
	}
}

// scanResult returns the result in a row, or that of an overdraft if there is none.
func scanResult(from pgx.Row) (r result, err error) {
	if err = from.Scan(&r.Pos, &r.Balance); errors.Is(err, pgx.ErrNoRows) {
		err = nil
	}
	return r, err
}

// pgTransaction takes five round trips. Its INSERT doubles as the check for a duplicate.
func pgTransaction(ctx context.Context, pool *pgxpool.Pool, p posting) (result, error) {
	if p.To != "" {
		return pgTransfer(ctx, pool, p)
	}
	r := row{posting: p}
	err := pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) (err error) {
		r.result, err = scanResult(tx.QueryRow(ctx, `SELECT len, balance + $2 FROM account WHERE id = $1 FOR UPDATE`, p.Account, p.Amount))
		if err != nil {
			return err
		}
		if r.Balance >= 0 {
			switch tag, err := tx.Exec(ctx, pgInsert+` ON CONFLICT (account, id) DO NOTHING`, r.values()...); {
			case err != nil:
				return err
			case tag.RowsAffected() == 1:
				_, err = tx.Exec(ctx, `UPDATE account SET len = len + 1, balance = $2 WHERE id = $1`, p.Account, r.Balance)
				return err
			}
		}
		r.result, err = scanResult(tx.QueryRow(ctx, pgFind, p.Account, p.ID))
		return err
	})
	return r.result, err
}

// pgTransfer takes five round trips too. It locks both accounts in the order of their IDs.
func pgTransfer(ctx context.Context, pool *pgxpool.Pool, p posting) (result, error) {
	debit, credit := row{posting: p}, row{posting: posting{ID: creditPrefix + p.ID, Account: p.To, Amount: -p.Amount}}
	err := pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		var head row
		locked, _ := tx.Query(ctx, `SELECT id, len, balance FROM account WHERE id IN ($1, $2) ORDER BY id FOR UPDATE`, p.Account, p.To)
		_, err := pgx.ForEachRow(locked, []any{&head.Account, &head.Pos, &head.Balance}, func() error {
			r := &credit
			if head.Account == p.Account {
				r = &debit
			}
			r.result = result{head.Pos, head.Balance + r.Amount}
			return nil
		})
		if err != nil {
			return err
		}
		if debit.Balance >= 0 {
			switch tag, err := tx.Exec(ctx, pgInsert+`, ($6, $7, $8, $9, $10) ON CONFLICT (account, id) DO NOTHING`, append(debit.values(), credit.values()...)...); {
			case err != nil:
				return err
			case tag.RowsAffected() == 2:
				_, err = tx.Exec(ctx, `UPDATE account SET len = len + 1, balance = CASE id WHEN $1 THEN $3::bigint ELSE $4 END WHERE id IN ($1, $2)`,
					p.Account, p.To, debit.Balance, credit.Balance)
				return err
			}
		}
		debit.result, err = scanResult(tx.QueryRow(ctx, pgFind, p.Account, p.ID))
		return err
	})
	return debit.result, err
}

// pgStatement has the business rule in SQL, and takes one round trip.
func pgStatement(ctx context.Context, pool *pgxpool.Pool, p posting) (result, error) {
	return scanResult(pool.QueryRow(ctx, `
WITH seen AS (`+pgFind+`), posted AS (
	UPDATE account SET len = len + 1, balance = balance + $3 WHERE id = $1 AND balance + $3 >= 0 AND NOT EXISTS (TABLE seen)
	RETURNING len - 1 AS pos, balance
), added AS (INSERT INTO statement SELECT $1, pos, $2, $3, balance FROM posted)
TABLE seen UNION ALL TABLE posted`, p.Account, p.ID, p.Amount))
}

func (p pg) openGroup(ctx context.Context, c *client) (process, error) {
	pool, err := p.connect(ctx, c)
	return c.grouped(2, func(ctx context.Context, batch []*row) error {
		return pool.AcquireFunc(ctx, func(conn *pgxpool.Conn) error { return pgGroup(ctx, conn, batch) })
	}), err
}

// pgGroup locks and reads in one round trip, and writes in another.
func pgGroup(ctx context.Context, conn *pgxpool.Conn, batch []*row) error {
	var accounts, ids []string
	for _, r := range batch {
		accounts, ids = append(accounts, r.Account), append(ids, r.ID)
	}
	heads, seen := map[string]result{}, map[[2]string]result{}
	var r row
	each := func(note func()) func(pgx.Rows) error {
		return func(rows pgx.Rows) error {
			_, err := pgx.ForEachRow(rows, r.fields(), func() error { note(); return nil })
			return err
		}
	}
	var read, write pgx.Batch
	read.Queue("BEGIN")
	read.Queue(`SELECT id, len, '', 0, balance FROM account WHERE id = ANY ($1) ORDER BY id FOR UPDATE`, accounts).
		Query(each(func() { heads[r.Account] = r.result }))
	read.Queue(`SELECT found.* FROM unnest($1::text[], $2::text[]) AS asked (a, i),
		LATERAL (SELECT * FROM statement WHERE account = a AND id BETWEEN i AND i ORDER BY id LIMIT 1) AS found`, accounts, ids).
		Query(each(func() { seen[[2]string{r.Account, r.ID}] = r.result }))
	if err := conn.SendBatch(ctx, &read).Close(); err != nil {
		return err
	}
	write.Queue(pgInsertMany, columns(decide(batch, heads, seen))...)
	var keys []string
	var lengths, balances []int64
	for key, head := range heads {
		keys, lengths, balances = append(keys, key), append(lengths, head.Pos), append(balances, head.Balance)
	}
	write.Queue(`UPDATE account SET len = l, balance = b FROM unnest($1::text[], $2::bigint[], $3::bigint[]) AS head (k, l, b) WHERE id = k`, keys, lengths, balances)
	write.Queue("COMMIT")
	return conn.SendBatch(ctx, &write).Close()
}
