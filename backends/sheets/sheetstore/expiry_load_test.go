// These tests are too slow under the race detector.

//go:build !race

package sheetstore_test

import (
	"context"
	"flag"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sheets"
	"github.com/goferry/goferry/backends/sheets/sheetstore"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

var (
	expiryAccounts = flag.Int("accounts", 1000, "the accounts of TestDailyExpiry")
	expiryDays     = flag.Int("days", 30, "the days that the rows of TestDailyExpiry stand for, of which it removes one")
	expiryEvery    = flag.Duration("every", depositEvery, "the time between the deposits of TestDailyExpiry")
)

func TestPagesAndExpiry(t *testing.T) {
	t.Parallel()
	for name, test := range outboxtest.RowsTests(2) {
		t.Run(name, func(t *testing.T) {
			if testing.Short() && (name == "model" || name == "long") {
				t.Skip("writes many rows")
			}

			withBook(t, func(t *testing.T, b book) {
				store := outboxtest.RowsOn(b.engine(t))
				store.Other = outboxtest.RowsOn(b.engine(t)).Other
				test(t, store)
			})
		})
	}
}

// fillAccounts sets up the guide's ledger with n rows, and with the records of their accounts.
func (b *agedBook) fillAccounts(accounts, n int) {
	b.unpaged = true // An expiry can make a large table small.
	b.serve(func(*Wallets) {})
	b.fill(kind, accounts, func(i int) sheets.Row {
		return sheets.Row{"key": fmt.Sprint(i), "body": `{"version":1,"state":{}}`, "state": "projected", "fence": 1, "format": 1, "_version": 1}
	})
	b.fillLedgerOf(accounts, n)
}

// start starts a process with the guide's settings, and returns its ledger. With background it also syncs, cleans up and sweeps.
func (b *agedBook) start(background bool) ledger {
	layout := assert.Value(sheetstore.NewLayout[Row](kind, "Time", "Cents", "Balance"))
	queue := sheets.Open(b.service, b.id, sheets.Config{
		Tables: layout.Tables(), Sync: sheets.SyncSweeper, Cleanup: &sheets.CleanupOptions{DiscardConflictsAfter: time.Hour},
	})
	assert.Must(b.t, queue.Initialize(b.t.Context()))
	db := sheetstore.New(queue)
	l := newLedger(layout.Engine(db))

	var running sync.WaitGroup
	if background {
		running.Go(func() { _ = queue.Run(b.t.Context(), nil) })
		running.Go(func() { _ = outbox.NewSweeper(l.write, l.table).Run(b.t.Context()) })
	}
	b.t.Cleanup(func() {
		running.Wait()
		assert.NoError(b.t, db.Close(context.Background()))
		assert.NoError(b.t, queue.Close(context.Background()))
	})
	return l
}

// depositWithDeadlines submits deposits to so many accounts until work returns. Each must succeed within the guide's deadline.
func (b *agedBook) depositWithDeadlines(lanes submitter, accounts int, every time.Duration, work func()) {
	working, stop := context.WithCancel(b.t.Context())
	var callers sync.WaitGroup
	var mu sync.Mutex
	var slowest time.Duration

	submit := func(d Deposit) {
		assert.NoError(b.t, assert.Err(lanes.Submit(within(b.t, 30*time.Second), d)))

		mu.Lock()
		defer mu.Unlock()
		slowest = max(slowest, time.Since(d.Time))
	}
	callers.Go(func() {
		for i := 0; working.Err() == nil; i++ {
			callers.Go(func() { submit(Deposit{fmt.Sprint("new ", i), fmt.Sprint(i * 37 % accounts), 1, time.Now()}) })
			_ = schedule.Sleep(working, every)
		}
	})

	time.Sleep(20 * time.Second)
	work()
	time.Sleep(20 * time.Second)

	stop()
	callers.Wait()
	b.t.Logf("the slowest deposit took %v", slowest.Round(time.Second))
}

// severalWriters has the guide's setting for more than one process.
var severalWriters = ferry.Config{BatchTimeout: 5 * time.Minute}

// The figures for an expiry in docs/sheets.md come from this test. It needs the flag -rows.
func TestDailyExpiry(t *testing.T) {
	run := func(name string, test func(b *agedBook, expire func(ledger))) {
		t.Run(name, func(t *testing.T) {
			if *agedRows == 0 {
				t.Skip("set -rows")
			}

			onAgedBook(t, func(t *testing.T, b *agedBook) {
				b.fillAccounts(*expiryAccounts, *agedRows)
				old := *agedRows / *expiryDays
				cutoff := firstKept(old, *agedRows)

				test(b, func(l ledger) {
					b.report("starting")
					equals(t, old)(expireBefore(t.Context(), l.table, cutoff))
					b.report(fmt.Sprintf("removing %d rows", old))
					t.Logf("the queue has %d tasks", b.tasks())
				})
			})
		})
	}

	run("alone", func(b *agedBook, expire func(ledger)) { expire(b.start(false)) })
	run("writer", func(b *agedBook, expire func(ledger)) {
		writer := b.start(true)
		time.Sleep(2 * time.Minute) // For the first sync.
		b.depositWithDeadlines(writer.lanes(b.t, ferry.Config{}), *expiryAccounts, *expiryEvery, func() { expire(writer) })
	})
	run("job", func(b *agedBook, expire func(ledger)) {
		writer, job := b.start(true), b.start(false)
		time.Sleep(2 * time.Minute)
		b.depositWithDeadlines(writer.lanes(b.t, severalWriters), *expiryAccounts, *expiryEvery, func() { expire(job) })
	})
}
