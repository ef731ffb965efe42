package owntable

import (
	"context"
	"crypto/rand"
	_ "embed"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/outbox"
)

// Schema creates the tables and their functions.
//
//go:embed schema.sql
var Schema string

// Table is an [outbox.Table] on the tables of [Schema]. It is safe for concurrent use.
type Table struct {
	pool *pgxpool.Pool
}

// Open returns a table with a pool of its own, because it needs its own session settings and the server's warnings.
// It replaces OnNotice and ValidateConnect in its copy of config.
func Open(ctx context.Context, config *pgxpool.Config) (*Table, error) {
	pool, err := newPool(ctx, config)
	if err != nil {
		return nil, err
	}
	return &Table{pool: pool}, nil
}

// Close closes the pool.
func (t *Table) Close() { t.pool.Close() }

// Get implements [outbox.Table]. It waits for the standby, because the record alone may answer a caller: with a
// rejection, or with a duplicate whose line still waits.
func (t *Table) Get(ctx context.Context, account string) (body []byte, token string, err error) {
	if err := checkNames(account); err != nil {
		return nil, "", err
	}

	const sql = `SELECT body, token, await_standby() FROM account WHERE name = $1`
	err = t.query(ctx, sql, []any{account}, []any{&body, &token, nil}, nil)
	return body, token, err
}

// Swap implements [outbox.Table].
func (t *Table) Swap(ctx context.Context, account, token string, body []byte, pending bool) (next string, err error) {
	if err := checkNames(account); err != nil {
		return "", err
	}

	next = newToken()
	return next, t.swapWith(ctx, `SELECT swap_account($1, $2, $3, $4, $5)`, []any{account, token, next, body, pending})
}

// Commit is the sixth method, for [outbox.Atomic]. It swaps the record and inserts the lines, both or neither.
func (t *Table) Commit(ctx context.Context, account, token string, body []byte, entries []outbox.Entry[Line]) (next string, err error) {
	var lines columns
	lines.add(entries)

	// A batch from the cache has skipped Find, and so its check of the IDs.
	if err := checkNames(account, lines.ids...); err != nil {
		return "", err
	}

	next = newToken()
	return next, t.swapWith(ctx, `SELECT commit_batch($1, $2, $3, $4, $5, $6, $7, $8)`, lines.argsAfter(account, token, next, body))
}

// swapWith runs a statement that returns false if its token is stale.
func (t *Table) swapWith(ctx context.Context, sql string, args []any) error {
	var stored bool
	err := t.query(ctx, sql, args, []any{&stored}, nil)
	if err == nil && !stored {
		return backends.ErrConflict
	}
	return err
}

// newToken returns a random token. A counter would repeat after a deletion, and a sequence after a failover or a
// restore. A process that has cached the old record with that token would then overwrite the new one.
func newToken() string { return rand.Text() }

// Insert implements [outbox.Table]. It writes all lines or none. After a permanent error the pipeline splits the
// entries, until the line at fault is alone.
func (t *Table) Insert(ctx context.Context, account string, entries []outbox.Entry[Line]) []error {
	var lines columns
	lines.add(entries)

	err := checkNames(account, lines.ids...)
	if err == nil {
		err = t.query(ctx, `SELECT FROM insert_lines($1, $2, $3, $4, $5)`, lines.argsAfter(account), nil, nil)
	}
	return slices.Repeat([]error{err}, len(entries))
}

// findLines makes one index lookup per ID. With id = ANY ($2), or without OFFSET 0, it may read all lines of the account.
const findLines = `
	SELECT found.*, (SELECT await_standby()) FROM unnest($2::text[]) AS asked (id), LATERAL (
		SELECT id, booked_at, cents, balance FROM line WHERE account = $1 AND id = asked.id OFFSET 0
	) AS found`

// Find implements [outbox.Table]. It waits for the standby if it finds a line.
func (t *Table) Find(ctx context.Context, account string, ids []string) (map[string]Line, error) {
	if err := checkNames(account, ids...); err != nil {
		return nil, err
	}

	var id string
	var line Line
	found := map[string]Line{}
	err := t.query(ctx, findLines, []any{account, ids}, []any{&id, &line.At, &line.Cents, &line.Balance, nil}, func() {
		line.At = line.At.UTC()
		found[id] = line
	})
	return found, err
}

// PendingKeys implements [outbox.Table]. It reads all keys first, so that a slow sweeper holds no connection.
func (t *Table) PendingKeys(ctx context.Context) iter.Seq2[string, error] {
	const sql = `SELECT ARRAY(SELECT name FROM account WHERE pending_since IS NOT NULL ORDER BY pending_since)`

	return func(yield func(string, error) bool) {
		var accounts []string
		if err := t.query(ctx, sql, nil, []any{&accounts}, nil); err != nil {
			yield("", err)
			return
		}

		for _, account := range accounts {
			if !yield(account, nil) {
				return
			}
		}
	}
}

// columns has lines as one array per column.
type columns struct {
	ids             []string
	times           []time.Time
	cents, balances []int64
}

func (c *columns) add(entries []outbox.Entry[Line]) {
	for _, entry := range entries {
		c.ids = append(c.ids, entry.ID)
		c.times = append(c.times, entry.Row.At)
		c.cents = append(c.cents, entry.Row.Cents)
		c.balances = append(c.balances, entry.Row.Balance)
	}
}

// argsAfter returns the arguments of a statement: first, and then the arrays.
func (c *columns) argsAfter(first ...any) []any {
	return append(first, c.ids, c.times, c.cents, c.balances)
}

// maxName bounds an account and an ID, so that both fit into the 2,704 bytes of an index entry.
const maxName = 1300

// checkNames rejects an account or an ID that no line can have.
func checkNames(account string, ids ...string) error {
	for _, name := range append([]string{account}, ids...) {
		switch {
		case len(name) > maxName:
			return fmt.Errorf("%w: an account or ID has more than %d bytes", backends.ErrTooLarge, maxName)
		case !utf8.ValidString(name) || strings.Contains(name, "\x00"):
			return fmt.Errorf("%w: an account or ID is not UTF-8 without NUL", backends.ErrInvalid)
		}
	}
	return nil
}
