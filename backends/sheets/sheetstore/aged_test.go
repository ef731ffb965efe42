//go:build !race

package sheetstore_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstore"
	"github.com/goferry/goferry/backends/sheets/tables"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// restart runs the guide's program on a file that has had n deposits. Its first deposit repeats one of those.
func (b *agedBook) restart(n int, handle func(*Wallets)) {
	b.serve(func(*Wallets) {})
	b.fillQueue(n)
	b.fillLedger(n)
	time.Sleep(time.Minute)
	b.report("making the file")

	b.serve(func(lanes *Wallets) {
		outcome, err := lanes.Submit(b.t.Context(), oldDeposit(n/2))
		assert.Must(b.t, err)
		assert.Equal(b.t, outcome.Result.Row.Balance, n/2)
		b.report(fmt.Sprintf("a restart at %d rows, until the first answer", n))
		handle(lanes)
	})
}

// The 17 minutes include a comparison of all rows.
func TestAgedRestartAfterADay(t *testing.T) {
	withAgedBook(t, func(_ *testing.T, b *agedBook) {
		b.unpaged = true
		b.restart(10_000, func(lanes *Wallets) {
			n := b.depositDuring(lanes, func() { time.Sleep(17 * time.Minute) })
			b.report(fmt.Sprint(n, " deposits"))
		})
	})
}

// Law LargeSheetsAreStillCompared: the hour includes a cleanup, the first sync and the slices of the comparison.
func TestAgedLedgerRunsForAnHour(t *testing.T) {
	withAgedBook(t, func(_ *testing.T, b *agedBook) {
		b.restart(*agedRows, func(lanes *Wallets) {
			n := b.depositDuring(lanes, func() { time.Sleep(time.Hour - time.Second) })
			b.report(fmt.Sprint(n, " deposits"))
			time.Sleep(time.Minute)
			b.wantLedger(*agedRows + n)
		})
	})
}

// The guide's program adds its columns to a file without them. A second process fills some, and removes old rows.
func TestAgedLedgerIsMaintained(t *testing.T) {
	withAgedBook(t, func(t *testing.T, b *agedBook) {
		const filled, removed = 600, 600
		assert.Must(t, b.process(sheetstore.Tables(kind)...).Initialize(t.Context()))
		b.fillLedger(*agedRows)
		cutoff := firstKept(removed, *agedRows)

		layout, err := sheetstore.NewLayout[Row](kind, "Time", "Cents", "Balance")
		assert.Must(t, err)
		db := sheetstore.New(b.process())
		defer db.Close(t.Context())

		b.serve(func(lanes *Wallets) {
			b.report("adding the columns")
			n := b.depositDuring(lanes, func() {
				if n, err := layout.Backfill(t.Context(), db, filled); n != filled || err != nil {
					t.Errorf("Backfill: got %d, %v, want %d", n, err, filled)
				}
				b.report("Backfill")
				equals(t, removed)(expireBefore(t.Context(), outbox.OnEngine[Row](layout.Engine(db)), cutoff))
				b.report("removing old rows")
			})
			time.Sleep(5 * time.Minute)
			b.report("syncing")
			b.wantLedger(*agedRows + n - removed)
		})
	})
}

func TestAgedLedgerIsExamined(t *testing.T) {
	withAgedBook(t, func(t *testing.T, b *agedBook) {
		b.serve(func(*Wallets) {})
		b.fillQueue(*agedRows / 20)
		b.fillLedger(*agedRows)
		b.serve(func(lanes *Wallets) {
			b.report("starting")
			b.depositDuring(lanes, func() {
				findings, err := b.process().Examine(t.Context())
				if err != nil || len(findings) > 0 {
					t.Errorf("got %v, %v, want no findings", findings, err)
				}
			})
			b.report("Examine")
		})
	})
}

func TestAgedRecordsAreListed(t *testing.T) {
	withAgedBook(t, func(t *testing.T, b *agedBook) {
		queue := b.process(sheetstore.Tables(kind)...)
		assert.Must(t, queue.Initialize(t.Context()))
		b.fill(kind, *agedRows, func(i int) sheets.Row {
			row := sheets.Row{"key": fmt.Sprint("k", i), "body": "{}", "state": "projected", "fence": 1, "format": 1, "_version": 1}
			if i == *agedRows/2 {
				row["state"] = "pending"
			}
			return row
		})
		assert.Must(t, queue.Initialize(t.Context()))
		b.report("starting")

		db := sheetstore.New(queue)
		defer db.Close(t.Context())
		b.depositDuring(newLedger(db.Kind(kind)).lanes(t, ferry.Config{}), func() {
			keys, _, err := db.Kind(kind).List(t.Context(), durable.PendingKeys, "")
			assert.Must(t, err)
			assert.Equal(t, fmt.Sprint(keys), fmt.Sprintf("[k%d]", *agedRows/2))
		})
		b.report("List")
	})
}

func TestAgedTypedTable(t *testing.T) {
	type user struct {
		tables.Model `sheet:"Users"`
		ID           string `sheet:"id,key"`
		Name         string `sheet:"name"`
	}
	withAgedBook(t, func(t *testing.T, b *agedBook) {
		assert.Must(t, b.process(tables.Schema[user]()).Initialize(t.Context()))
		b.fill("Users", *agedRows, func(i int) sheets.Row { return sheets.Row{"id": fmt.Sprint("u", i), "name": "Ann", "_version": 1} })
		b.report("making the file")

		users := tables.Of[user](tables.NewDB(b.process()))
		last, err := users.Find(t.Context(), fmt.Sprint("u", *agedRows-1))
		assert.Must(t, err)
		assert.Equal(t, last.Name, "Ann")
		assert.Must(t, users.Insert(t.Context(), &user{ID: "new"}))
		b.report("Find and Insert")

		n, err := users.Count(t.Context())
		assert.Must(t, err)
		assert.Equal(t, n, *agedRows+1)
		b.report("Count")
	})
}
