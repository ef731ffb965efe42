package readmodel

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/outbox"
)

// Table keeps the records in a bundled store, and the rows in the tables of schema.sql. It is safe for concurrent use.
// Read the rows with [Table.Statement] or SQL: the Store's Rows, Page and Expire work on its own private rows, and see no line.
type Table struct {
	*outbox.Store[Line] // It has Get, Swap and PendingKeys.
	notInherited

	records durable.Engine
	pool    *pgxpool.Pool
	writing chan struct{} // It has an element for each write in flight: see write.
}

// notInherited keeps these methods of the Store from becoming methods of a [Table], because Go promotes no name
// that two embedded types have. The Store's Expire is hidden by [Table.Expire].
type notInherited struct {
	Page, CreateIndex struct{}
}

// NewTable returns a table on a kind of records that is new, or whose rows you have copied as the package comment says.
//
// pool must connect to the primary, with PostgreSQL's default isolation level, read committed. Writes may take three quarters
// of its connections, so give it at least two, and make only one Table on it.
func NewTable(records durable.Engine, pool *pgxpool.Pool) *Table {
	return &Table{
		Store:   outbox.OnEngine[Line](records),
		records: records,
		pool:    pool,
		writing: make(chan struct{}, max(1, int(pool.Config().MaxConns)*3/4)),
	}
}

// Insert implements [outbox.Table]. It writes all lines or none. After a permanent error the pipeline splits the
// entries, until the line at fault is alone.
func (t *Table) Insert(ctx context.Context, account string, entries []outbox.Entry[Line]) []error {
	err := t.insert(ctx, account, entries)
	if len(entries) == 1 && failure.IsPermanent(err) && t.moveAside(ctx, account, entries[0]) {
		err = nil
	}
	return slices.Repeat([]error{err}, len(entries))
}

const insertLines = `
	INSERT INTO line (account, id, number, booked_at, cents, balance, memo)
	SELECT $1::text, * FROM unnest($2::text[], $3::bigint[], $4::timestamptz[], $5::bigint[], $6::bigint[], $7::text[])
	WHERE NOT EXISTS (SELECT FROM erased_account WHERE account = $1)
	ON CONFLICT (account, id) DO NOTHING`

func (t *Table) insert(ctx context.Context, account string, entries []outbox.Entry[Line]) error {
	var (
		ids, memos               []string
		numbers, cents, balances []int64
		times                    []time.Time
	)
	for _, entry := range entries {
		ids = append(ids, entry.ID)
		numbers = append(numbers, entry.Row.Number)
		times = append(times, entry.Row.At)
		cents = append(cents, entry.Row.Cents)
		balances = append(balances, entry.Row.Balance)
		memos = append(memos, entry.Row.Memo)
	}
	if err := checkNames(account, ids...); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	batch := newBatch()
	batch.Queue(lockAgainstErasure, account)
	batch.Queue(insertLines, account, ids, numbers, times, cents, balances, memos)
	return t.write(ctx, batch)
}

// findLines makes one index lookup per ID. With id = ANY ($2), or with the join that the planner would make of this
// query without OFFSET 0, it may read all lines of the account instead.
const findLines = `
	SELECT found.*, (` + awaitStandby + `) FROM unnest($2::text[]) AS asked (id), LATERAL (
		SELECT id, number, booked_at, cents, balance, memo FROM line WHERE account = $1 AND id = asked.id OFFSET 0
	) AS found`

// Find implements [outbox.Table]. It fails with [ErrErased] for an erased account. It refuses the answer of a standby,
// which may lack a line, so that its posting would be booked again. If it finds a line, it waits until the synchronous
// standby has that too.
func (t *Table) Find(ctx context.Context, account string, ids []string) (map[string]Line, error) {
	if err := checkNames(account, ids...); err != nil {
		return nil, err
	}

	var entries []outbox.Entry[Line]
	batch := newBatch()
	batch.Queue(`SELECT pg_is_in_recovery()`).QueryRow(failIf(postgres.ErrStandby))
	batch.Queue(findSetAside, account, ids).Query(appendTo(&entries, scanSetAside))
	batch.Queue(findLines, account, ids).Query(appendTo(&entries, scanFoundLine))
	batch.Queue(isErased, account).QueryRow(failIf(ErrErased)) // Last, or an erasure in between would make the IDs look new.
	if err := t.read(ctx, batch); err != nil {
		return nil, err
	}

	found := make(map[string]Line, len(entries))
	for _, entry := range entries {
		found[entry.ID] = entry.Row
	}
	return found, nil
}

const pageOfLines = `
	SELECT id, number, booked_at, cents, balance, memo FROM line
	WHERE account = $1 AND number > $2 AND number > 0 ORDER BY number LIMIT $3`

// Statement returns up to limit lines of an account, in order. after is 0 for the first page, and then the Number of the
// previous page's last line. A gap in the numbers is a line that still waits, has been set aside or has expired.
func (t *Table) Statement(ctx context.Context, account string, after int64, limit int) ([]outbox.Entry[Line], error) {
	var page []outbox.Entry[Line]
	batch := newBatch()
	batch.Queue(pageOfLines, account, after, limit).Query(appendTo(&page, scanLine))

	err := t.read(ctx, batch)
	return page, err
}

// BacklogAge returns the longest time for which an account has had waiting lines without a break, or 0 if none wait.
// No waiting line is older.
func (t *Table) BacklogAge(ctx context.Context) (time.Duration, error) {
	lag, err := t.records.Lag(ctx)
	return lag.Age, err
}

func scanLine(row pgx.CollectableRow) (outbox.Entry[Line], error) { return scanLineAnd(row) }

// scanFoundLine skips the column of awaitStandby.
func scanFoundLine(row pgx.CollectableRow) (outbox.Entry[Line], error) { return scanLineAnd(row, nil) }

func scanLineAnd(row pgx.CollectableRow, more ...any) (outbox.Entry[Line], error) {
	var e outbox.Entry[Line]
	columns := []any{&e.ID, &e.Row.Number, &e.Row.At, &e.Row.Cents, &e.Row.Balance, &e.Row.Memo}

	err := row.Scan(append(columns, more...)...)
	e.Row.At = e.Row.At.UTC()
	return e, err
}
