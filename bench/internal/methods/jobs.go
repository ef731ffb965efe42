package methods

import (
	"context"
	"fmt"
	"slices"

	"github.com/goferry/goferry/outbox"
)

// job is a row of the table. Its name has no comma, at which the flag -cells would split it.
type job struct {
	name string
	// do does the job once, and checks the answer.
	do func(*trial, context.Context) error

	keys, rows int // The ledger starts with so many keys, and so many rows for each.
	notes      int // In the state of each key.
	size       int // The rows of a page, or the rows of each key that are submitted or expired at once.

	// index has the columns of the index that plain SQL needs. It is set for the methods of a Store, which
	// CreateIndex affects, and which a table of postgres.OpenTable lacks.
	index string
}

const (
	forPages  = "account, n"
	forExpiry = "n"
)

var jobs = []job{
	{name: "Lookup among 100 rows", do: (*trial).lookUp, keys: 1, rows: 100},
	{name: "Lookup among 10000 rows", do: (*trial).lookUp, keys: 1, rows: 10000},

	{name: "State of 11 bytes", do: (*trial).readState, keys: 1, rows: 1},
	{name: "State of 33 kB", do: (*trial).readState, keys: 1, rows: 1, notes: 1000},

	{name: "Page: 20 of 100 rows", do: (*trial).readFirstPage, keys: 1, rows: 100, size: 20, index: forPages},
	{name: "Page: 20 of 10000 rows", do: (*trial).readFirstPage, keys: 1, rows: 10000, size: 20, index: forPages},
	{name: "Page: all 5000 rows by 500", do: (*trial).readAllPages, keys: 1, rows: 5000, size: 500, index: forPages},

	{name: "Expire 10 rows of 1 key", do: (*trial).expire, keys: 1, rows: 100, size: 10, index: forExpiry},
	{name: "Expire 2000 rows of 1 key", do: (*trial).expire, keys: 1, rows: 2000, size: 2000, index: forExpiry},
	{name: "Expire 2 of 6 rows each of 500 keys", do: (*trial).expire, keys: 500, rows: 4, size: 2, index: forExpiry},
	{name: "Expire 2 of 60 rows each of 64 keys", do: (*trial).expire, keys: 64, rows: 58, size: 2, index: forExpiry},
	{name: "Expire nothing of 500 keys", do: (*trial).expire, keys: 500, rows: 4, index: forExpiry},

	{name: "SubmitAll: 10 to 1 key", do: (*trial).submitAll, keys: 1, size: 10},
	{name: "SubmitAll: 2000 to 1 key", do: (*trial).submitAll, keys: 1, size: 2000},
	{name: "SubmitAll: 4 each to 500 keys", do: (*trial).submitAll, keys: 500, size: 4},

	{name: "SubmitInOrder: 10 to 1 key", do: (*trial).submitInOrder, keys: 1, size: 10},
	{name: "SubmitInOrder: 2000 to 1 key", do: (*trial).submitInOrder, keys: 1, size: 2000},
	{name: "SubmitInOrder: 4 each to 500 keys", do: (*trial).submitInOrder, keys: 500, size: 4},
}

// jobNamed returns the job with this name, which must exist. A quick job has few keys and rows.
func jobNamed(name string, quick bool) job {
	j := jobs[slices.IndexFunc(jobs, func(j job) bool { return j.name == name })]
	if quick {
		j.keys, j.rows, j.size = min(j.keys, 3), min(j.rows, 50), min(j.size, 20)
	}
	return j
}

func (t *trial) lookUp(ctx context.Context) (err error) {
	const stride = 7919 // A prime, so the lookups visit all rows in a scattered order.
	n := 1 + t.calls*stride%t.rows
	key, id := keyOf(0), idOf(n)

	var got line
	t.timed(func() { got, err = t.ledger.lookup(ctx, key, id) })
	if err != nil {
		return err
	}
	return check("line", got, lineOf(n))
}

func (t *trial) readState(ctx context.Context) (err error) {
	key := keyOf(0)

	var got account
	t.timed(func() { got, err = t.ledger.state(ctx, key) })
	if err != nil {
		return err
	}
	return check("counts of lines and notes", [2]int{got.Lines, len(got.Notes)}, [2]int{t.rows, t.notes})
}

func (t *trial) readFirstPage(ctx context.Context) (err error) {
	key := keyOf(0)

	var got []outbox.Entry[line]
	t.timed(func() { got, _, err = t.ledger.page(ctx, key, "", t.size) })
	if err != nil {
		return err
	}
	return checkEntries(got, 1, t.size)
}

func (t *trial) readAllPages(ctx context.Context) (err error) {
	var got []outbox.Entry[line]
	t.timed(func() { got, err = t.allLines(ctx, keyOf(0), t.size) })
	if err != nil {
		return err
	}
	return checkEntries(got, 1, t.rows)
}

// expire adds as many rows as it then removes, so that each call finds the same work.
func (t *trial) expire(ctx context.Context) error {
	err := t.add(ctx, t.size)
	if err != nil {
		return err
	}
	last := t.written - t.rows

	var removed int
	t.timed(func() { removed, err = t.ledger.expire(ctx, last) })
	if err != nil {
		return err
	}
	if err := check("count of removed rows", removed, t.keys*t.size); err != nil {
		return err
	}

	left, err := t.allLines(ctx, keyOf(t.calls%t.keys), 1000)
	if err != nil {
		return err
	}
	return checkEntries(left, last+1, t.rows)
}

func (t *trial) submitAll(ctx context.Context) error     { return t.submit(ctx, false) }
func (t *trial) submitInOrder(ctx context.Context) error { return t.submit(ctx, true) }

func (t *trial) submit(ctx context.Context, inOrder bool) (err error) {
	deposits := t.nextDeposits(t.size)

	var got []line
	t.timed(func() { got, err = t.ledger.submit(ctx, deposits, inOrder) })
	if err != nil {
		return err
	}

	if err := check("count of lines", len(got), len(deposits)); err != nil {
		return err
	}
	for i, answer := range got {
		if err := check("line", answer, lineOf(t.written-t.size+1+i/t.keys)); err != nil {
			return err
		}
	}

	last := deposits[len(deposits)-1]
	stored, err := t.ledger.lookup(ctx, last.Account, last.ID)
	if err != nil {
		return err
	}
	return check("stored line", stored, lineOf(t.written))
}

func check[T comparable](what string, got, want T) error {
	if got != want {
		return fmt.Errorf("got the %s %v, want %v", what, got, want)
	}
	return nil
}

// checkEntries fails unless got has count lines, which are numbered from first.
func checkEntries(got []outbox.Entry[line], first, count int) error {
	for i, entry := range got {
		if err := check("entry", entry, outbox.Entry[line]{ID: idOf(first + i), Row: lineOf(first + i)}); err != nil {
			return err
		}
	}
	return check("count of entries", len(got), count)
}
