// Package owntable is the example of [outbox.Atomic]: a ledger whose records and rows are both tables of your own.
// Most batches take one round trip.
//
// For typed rows on PostgreSQL, use [github.com/goferry/goferry/backends/postgres.OpenTable] instead, which checks your
// table and gets fixes with each release. This example checks no schema. It relies on a unique index on exactly the
// account and the ID, on columns that keep both unchanged, and on connections without PgBouncer.
//
// To adapt it, copy it as goferry's examples/README.md says, and add schema.sql to your migrations. table.go has the six requests.
// shared.go lets accounts share a statement, and you can delete it together with kit_shared_test.go.
//
// The two tests of the kit check the copy while you change its columns. The others need goferry's own test servers, so
// they are not copied. Among them is example_test.go, which shows how a program starts.
package owntable

import (
	"errors"
	"math"
	"time"

	"github.com/goferry/goferry/outbox"
)

// Posting is an input. A negative amount is a withdrawal.
type Posting struct {
	Account string
	ID      string
	At      time.Time // The step is pure, so its caller reads the clock.
	Cents   int64
}

// Account is the state of a key.
type Account struct {
	Balance int64 `json:"balance"`
}

// Line is the row of an accepted posting.
type Line struct {
	At      time.Time `json:"at"`
	Cents   int64     `json:"cents"`
	Balance int64     `json:"balance"`
}

// These are the rejections of a posting.
var (
	ErrNoID     = errors.New("the posting has no ID")
	ErrFunds    = errors.New("insufficient funds")
	ErrOverflow = errors.New("the balance would overflow")
)

// writeConfig takes effect only on a table that [outbox.Atomic] has wrapped. MaxRequest is a ferry's default
// MaxBatch, so that the largest batches use the sixth method too.
var writeConfig = outbox.Config{CacheBytes: 16 << 20, MaxRequest: 256}

// Write is the pipeline.
var Write = outbox.New(func(p Posting) string { return p.ID }, post, writeConfig)

// post is the step. It must reject whatever the columns cannot hold, because an accepted posting cannot be taken back.
func post(a Account, p Posting) (Account, Line, error) {
	switch {
	case p.ID == "": // The outbox would refuse it too, but as an error of the call.
		return a, Line{}, ErrNoID
	case p.Cents < -a.Balance:
		return a, Line{}, ErrFunds
	case p.Cents > math.MaxInt64-a.Balance:
		return a, Line{}, ErrOverflow
	}

	a.Balance += p.Cents

	// This is what a timestamptz keeps, so a duplicate gets the very same line.
	at := p.At.UTC().Truncate(time.Microsecond)
	return a, Line{At: at, Cents: p.Cents, Balance: a.Balance}, nil
}
