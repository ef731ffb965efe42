package methods

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/goferry/goferry/outbox"
)

// The rows of one transaction of plain SQL. A removal has as many as one of Expire.
const (
	insertedAtOnce = 1000
	removedAtOnce  = 500
)

const createLines = `CREATE TABLE line (account text, id text, n bigint, cents bigint, PRIMARY KEY (account, id))`

// createPlainTables returns the statements that make the tables of plain SQL.
func createPlainTables(j job) string {
	tables := `CREATE TABLE account (id text PRIMARY KEY, state text); ` + createLines
	if j.index == "" {
		return tables
	}
	return tables + `; CREATE INDEX line_order ON line (` + j.index + `)`
}

// database has what differs between plain SQL on PostgreSQL and on SQLite. Both prepare each statement only once.
type database interface {
	// query scans each row into targets, and then calls each.
	query(ctx context.Context, sql string, args, targets []any, each func()) error
	// removeSome removes up to [removedAtOnce] lines whose numbers are at most last.
	removeSome(ctx context.Context, last int) (removed int, err error)
	// bookSome books deposits in one transaction, which fails if one of them is a duplicate.
	bookSome(ctx context.Context, deposits []deposit) ([]line, error)
	close() error
}

// sqlLedger is plain SQL.
type sqlLedger struct{ database }

func (s sqlLedger) lookup(ctx context.Context, key, id string) (line, error) {
	const sql = `SELECT n, cents FROM line WHERE account = $1 AND id = $2`

	var found line
	err := s.query(ctx, sql, []any{key, id}, []any{&found.N, &found.Cents}, func() {})
	return found, err
}

func (s sqlLedger) state(ctx context.Context, key string) (found account, err error) {
	var text []byte
	err = s.query(ctx, `SELECT state FROM account WHERE id = $1`, []any{key}, []any{&text}, func() {})
	if err != nil {
		return found, err
	}

	err = json.Unmarshal(text, &found)
	return found, err
}

func (s sqlLedger) page(ctx context.Context, key, cursor string, size int) (lines []outbox.Entry[line], next string, err error) {
	sql := `SELECT id, n, cents FROM line WHERE account = $1 AND n > $2 ORDER BY n LIMIT ` + strconv.Itoa(size)

	after, err := strconv.Atoi(cmp.Or(cursor, "0"))
	if err != nil {
		return nil, "", err
	}

	var e outbox.Entry[line]
	err = s.query(ctx, sql, []any{key, after}, []any{&e.ID, &e.Row.N, &e.Row.Cents}, func() { lines = append(lines, e) })
	if len(lines) == size {
		next = strconv.Itoa(e.Row.N)
	}
	return lines, next, err
}

func (s sqlLedger) expire(ctx context.Context, last int) (removed int, err error) {
	for {
		count, err := s.removeSome(ctx, last)
		removed += count
		if err != nil || count < removedAtOnce {
			return removed, err
		}
	}
}

// submit always keeps the order, because it stops at the first failure.
func (s sqlLedger) submit(ctx context.Context, deposits []deposit, _ bool) (all []line, err error) {
	for some := range slices.Chunk(deposits, insertedAtOnce) {
		lines, err := s.bookSome(ctx, some)
		if err != nil {
			return nil, err
		}
		all = append(all, lines...)
	}
	return all, nil
}

// keysOf returns the accounts of deposits, each once.
func keysOf(deposits []deposit) []string {
	keys := make([]string, len(deposits))
	for i, d := range deposits {
		keys[i] = d.Account
	}

	slices.Sort(keys)
	return slices.Compact(keys)
}
