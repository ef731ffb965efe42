// These tests are too slow under the race detector.

//go:build !race

package sheetstore_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

func TestErrorsOfAPipelineNameAnOutage(t *testing.T) {
	underQuota(t, func(t *testing.T, b book, lanes *Wallets) {
		assert.Must(t, assert.Err(lanes.Submit(t.Context(), nthDeposit(0))))
		b.failAfter(3, sheetstest.Unavailable, sheetstest.Unavailable)
		defer b.SetFaults(nil)

		together(60, func(i int) {
			time.Sleep(time.Duration(i) * 10 * time.Second)
			timeout := []time.Duration{time.Minute, 8 * time.Second}[i%2]
			_, err := lanes.Submit(within(t, timeout), nthDeposit(1+i))
			assert.ErrorContains(t, err, "503")
			assert.NotContains(t, fmt.Sprint(err), "quota")
			if failure.IsNotWritten(err) {
				assert.NotContains(t, err.Error(), "unknown")
			} else {
				assert.NotContains(t, fmt.Sprint(err), "not sent")
			}
		})
	})
}

func TestOldRowsOfABusyAccountAreRemoved(t *testing.T) {
	if testing.Short() {
		t.Skip("makes hundreds of API calls")
	}
	withBook(t, func(t *testing.T, b book) {
		const old, recent, every = 600, 90, 2 * time.Second
		layout, queue := setUpLayout[Row](t, b, "Balance")
		engine := layout.Engine(b.open(t))
		l := newLedger(engine)
		for ids := range slices.Chunk(numbered(old), old/2) {
			l.mustProject(t, "a", ids...)
		}
		time.Sleep(time.Second)
		cutoff := time.Now()
		l.mustProject(t, "b", "1")
		assert.Must(t, queue.SyncProjection(t.Context(), ledgerSheet))
		time.Sleep(time.Hour)

		b.SetFaults(slow)
		lanes := l.lanes(t, ferry.Config{})
		whileBusy, cancel := context.WithTimeout(t.Context(), recent*every)
		defer cancel()
		together(recent, func(i int) {
			time.Sleep(time.Duration(i) * every)
			assert.NoError(t, assert.Err(lanes.Submit(t.Context(), Deposit{fmt.Sprint("recent", i), "a", 1, time.Now()})))
			if i == 5 {
				equals(t, old)(expireBefore(whileBusy, l.table, cutoff))
			}
		})

		assert.Must(t, queue.SyncProjection(t.Context(), ledgerSheet))
		balances := b.visibleColumn("Balance")
		assert.Equal(t, len(balances), 1+recent)
		assert.Equal(t, balances[len(balances)-1], any(float64(old+recent)))
		assert.Equal(t, l.audit(t, "b"), 1)
	})
}

func TestBackfillSplitsLargeRows(t *testing.T) {
	if testing.Short() {
		t.Skip("writes several megabytes")
	}
	withBook(t, func(t *testing.T, b book) {
		var rows []durable.StoredRow
		for _, id := range numbered(50) {
			rows = append(rows, durable.StoredRow{ID: id, Body: []byte(`{"ID":"` + strings.Repeat("m", 40_000) + `"}`)})
		}
		assert.Must(t, b.engine(t).Put(t.Context(), "a", rows))

		layout, _ := setUpLayout[Row](t, b, "ID")
		equals(t, 50)(layout.Backfill(t.Context(), b.open(t), 100))
		equals(t, 0)(layout.Backfill(t.Context(), b.open(t), 100))
	})
}
