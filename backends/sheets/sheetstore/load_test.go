// These tests are too slow under the race detector.

//go:build !race

package sheetstore_test

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
)

var loadTime = flag.Duration("load", 5*time.Minute, "the virtual duration of TestSteadyLoad")

const accounts = 21

// underQuota runs the example's program on a fake with Google's quota, on which each request takes 300 ms.
func underQuota(t *testing.T, test func(*testing.T, book, *Wallets)) {
	if testing.Short() {
		t.Skip("makes hundreds of API calls")
	}
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		latency := func(sheetstest.Call) sheetstest.Fault { return sheetstest.Fault{Delay: 300 * time.Millisecond} }
		b := newBook(t, sheetstest.Options{TB: t, Quota: true, Faults: latency})
		service, err := b.Service(t.Context())
		assert.Must(t, err)
		assert.Must(t, serveLedger(t.Context(), service, b.id, 0, func(lanes *Wallets) { test(t, b, lanes) }))
	})
}

func nthDeposit(i int) Deposit {
	return Deposit{fmt.Sprint(i), fmt.Sprint(i % accounts), 1, time.Now()}
}

// submitSteadily submits n deposits at a fixed rate. Each must be projected, and be applied once.
func submitSteadily(t *testing.T, b book, lanes *Wallets, n int, every time.Duration) {
	took := make([]time.Duration, n)
	together(n, func(i int) {
		time.Sleep(time.Duration(i) * every)
		start := time.Now()
		outcome, err := lanes.Submit(t.Context(), nthDeposit(i))
		took[i] = time.Since(start).Round(100 * time.Millisecond)
		if err != nil || outcome.Status != projected.Projected {
			t.Errorf("deposit %d: got %+v, %v, want it projected", i, outcome, err)
		}
	})
	slices.Sort(took)
	t.Logf("%d deposits: median %v, slowest %v", n, took[n/2], took[n-1])

	auditor := newLedger(b.engine(t))
	together(accounts, func(i int) {
		assert.Equal(t, auditor.audit(t, fmt.Sprint(i)), (n-i+accounts-1)/accounts)
	})
}

// The figures for a steady load in docs/sheets.md come from this test.
func TestSteadyLoad(t *testing.T) {
	t.Parallel()
	for _, every := range []time.Duration{5 * time.Second, 2 * time.Second} {
		t.Run(every.String(), func(t *testing.T) {
			underQuota(t, func(t *testing.T, b book, lanes *Wallets) { submitSteadily(t, b, lanes, int(*loadTime/every), every) })
		})
	}
}

// Another program uses up the account's quota for three minutes, while impatient callers keep coming.
func TestRecoveryAfterOverload(t *testing.T) {
	underQuota(t, func(t *testing.T, b book, lanes *Wallets) {
		const n, every = 90, 2 * time.Second
		b.failAfter(3, sheetstest.None, sheetstest.TooManyRequests)
		together(n, func(i int) {
			time.Sleep(time.Duration(i) * every)
			_, err := lanes.Submit(within(t, 10*time.Second), nthDeposit(i))
			checkTimeout(t, err, true)
		})

		b.SetFaults(slow)
		time.Sleep(time.Minute)
		submitSteadily(t, b, lanes, n, every)
	})
}
