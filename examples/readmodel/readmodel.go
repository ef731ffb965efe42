// Package readmodel is a ledger on package outbox whose rows are an ordinary PostgreSQL table, which anybody can query.
//
// Copy the directory without its tests, which need goferry's own test servers. Add schema.sql to your migrations, and
// use a [Table] wherever you would use outbox.OnEngine, as example_test.go does.
//
// # Moving from outbox.OnEngine
//
// Keep the kind, because its records have the balances. A Table finds duplicates only among its own lines, so the old
// rows must be copied, and the old and the new program must never run together.
//
//  1. Install schema.sql and the view goferry_rows, which docs/rows.md describes. Adapt copy_rows.sql to your fields.
//  2. Stop every process that uses the kind, including sweepers. Wait until pg_stat_activity shows none of their sessions.
//  3. Run copy_rows.sql as its comment says. If it fails, it has copied nothing, and the old program can start again.
//  4. Start the new program, whose sweeper inserts the rows that were waiting. Never start the old one after this, because it
//     would apply retries again.
//  5. Remove the old rows of all keys with the Expire of outbox.OnEngine, and a function that always returns true.
//
// If the lines get a database of their own, install schema.sql in both, and run this after copy_rows.sql. Then drop those three
// tables in the database of the records.
//
//	pg_dump "$DATABASE_URL" --data-only --table=line --file=line.sql &&
//		psql "$LINES_URL" --single-transaction -v ON_ERROR_STOP=1 -f line.sql
package readmodel

import (
	"errors"
	"math"
	"strings"
	"time"

	"github.com/goferry/goferry/outbox"
)

// Posting is an input. A negative amount is a withdrawal.
type Posting struct {
	Account string
	ID      string
	At      time.Time // The step is pure, so its caller reads the clock.
	Cents   int64
	Memo    string
}

// Account is the state of a key.
type Account struct {
	Balance int64 `json:"balance"`
	Lines   int64 `json:"lines"`
}

// Line is the row of an accepted posting. Rows may arrive in any order, so Number gives their true one, from 1.
type Line struct {
	Number  int64     `json:"number"`
	At      time.Time `json:"at"`
	Cents   int64     `json:"cents"`
	Balance int64     `json:"balance"`
	Memo    string    `json:"memo"`
}

// These are the rejections of a posting.
var (
	ErrNoID     = errors.New("the posting has no ID")
	ErrMemo     = errors.New("the memo contains NUL")
	ErrFunds    = errors.New("insufficient funds")
	ErrOverflow = errors.New("the balance would overflow")
)

// Write is the pipeline.
var Write = outbox.New(func(p Posting) string { return p.ID }, post, outbox.Config{})

// post is the step. It also rejects what the columns cannot hold, because an accepted posting cannot be taken back.
func post(a Account, p Posting) (Account, Line, error) {
	switch {
	case p.ID == "": // The outbox would refuse it too, but as an error of the call.
		return a, Line{}, ErrNoID
	case strings.Contains(p.Memo, "\x00"):
		return a, Line{}, ErrMemo
	case p.Cents < -a.Balance:
		return a, Line{}, ErrFunds
	case p.Cents > math.MaxInt64-a.Balance:
		return a, Line{}, ErrOverflow
	}

	a.Balance += p.Cents
	a.Lines++

	// This is what a timestamptz keeps, so a duplicate gets the very same line.
	at := p.At.UTC().Truncate(time.Microsecond)
	return a, Line{Number: a.Lines, At: at, Cents: p.Cents, Balance: a.Balance, Memo: p.Memo}, nil
}
