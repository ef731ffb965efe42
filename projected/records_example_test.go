package projected_test

import (
	"context"
	"fmt"
	"iter"
	"log"
	"slices"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type Booking struct {
	ID     string
	Amount int
}

func (e Booking) Ident() string { return e.ID }

type Logs = backends.LogStore[string, int, string, int]

var books = projected.OnLogs(Booking.Ident,
	func(balance int, e Booking, pos int64) (int, int, int, bool) {
		return balance + e.Amount, e.Amount, int(pos), true
	},
	func(at backends.At[string, int]) int { return int(at.Pos) },
	schedule.Recurs(5),
	projected.Tail("statement", func(_ Logs, _ context.Context, account string, rows []backends.At[string, int]) []error {
		fmt.Println(account, len(rows), "rows")
		return make([]error, len(rows))
	}))

// Records are the accounts as they were kept before: each with all of its entries.
type Records interface {
	backends.Store[string, []Booking]
	Keys(ctx context.Context) iter.Seq2[string, error]
}

// copyTo commits the entries of all records to logs. It may be run again: what is there stays.
func copyTo(ctx context.Context, logs Logs, records Records) error {
	commit := books.Fold.Provide(logs).Call
	for account, err := range records.Keys(ctx) {
		if err != nil {
			return err
		}
		record, err := records.Read(ctx, account)
		if err != nil {
			return err
		}
		for page := range slices.Chunk(record.Body, 1000) {
			if _, err := commit(ctx, account, page); err != nil {
				return err
			}
		}
	}
	return nil
}

// To migrate from records that hold all their entries, commit those to the logs under their original IDs.
// The sweeper of the log pipeline backfills the views. The copy is idempotent: run it while the old
// writers work, stop them, run it again, and start the new ones.
//
// A record with a deduplication window has lost its old entries. Start its log with one entry that carries
// the state over.
func ExampleOnLogs_records() {
	ctx := context.Background()
	records, logs := memory.New[string](func(entries []Booking) int { return len(entries) }), memory.NewLogOf[Logs]()
	record := backends.Record[[]Booking]{Body: []Booking{{"1", 5}, {"2", -3}}}
	if _, err := records.Commit(ctx, "acme", backends.Record[[]Booking]{}, record); err != nil {
		log.Fatal(err)
	}
	for range 2 {
		if err := copyTo(ctx, logs, records); err != nil {
			log.Fatal(err)
		}
	}
	acme, err := logs.Read(ctx, "acme")
	fmt.Println(acme.Len, "entries,", acme.State, "cents", err)
	_, err = books.Provide(logs).Resume(ctx, "acme")
	fmt.Println(err)
	// Output:
	// 2 entries, 2 cents <nil>
	// acme 2 rows
	// <nil>
}
