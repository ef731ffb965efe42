// The simulated histories take minutes under the race detector. With the tag concurrent,
// make race-sheets runs only the concurrent checks under it.

//go:build !race || concurrent

package sheetstore_test

import (
	"flag"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/sheets/sheetstest"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

var seed = flag.Uint64("seed", 1, "the seed of the conformance suite's histories; 0 is a new one")

func TestConformance(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("makes thousands of API calls")
	}
	t.Run("P2/views", func(t *testing.T) { // TestLive of sheetsq has them under P1.
		conform(t, sheetstest.P2, storetest.OfNames, sim.ForViewStore(nil, (*storetest.NameViews).View))
	})
	for _, profile := range profiles {
		t.Run(profile.String()+"/rows", func(t *testing.T) {
			conform(t, profile, storetest.OfNamesInRows, sim.ForRowStore(nil, (*storetest.NameRows).Rows))
		})
	}
}

func conform[R any](t *testing.T, profile sheetstest.Profile, store func(durable.Engine) R, kit *sim.ContractKit[R]) {
	t.Parallel()
	var b book
	kit.Open = func(t *testing.T) R {
		b = bookForKit(t, profile)
		return store(b.engine(t))
	}
	kit.Input = func(_ string, n int) string { return sim.AnyBytes(n) }
	kit.SecondHandle = func(t *testing.T, _ R) R { return store(b.engine(t)) }
	kit.Reopen, kit.VirtualTime, kit.Histories, kit.Seed = kit.SecondHandle, true, 5, *seed
	kit.Test(t)
}

var through = flag.Bool("through", false, "also run the conformance suite of an outbox")

func TestOutboxConformance(t *testing.T) {
	t.Parallel()
	if !*through {
		t.Skip("makes thousands of API calls, so make seeds runs it")
	}

	open := func(t *testing.T) *outbox.Store[outboxtest.Receipt] {
		return outbox.OnEngine[outboxtest.Receipt](bookForKit(t, sheetstest.P2).engine(t))
	}
	kit := sim.ForOutbox(open, outbox.Config{}, outboxtest.ReceiptOf)
	kit.VirtualTime, kit.Histories, kit.Seed = true, 5, *seed
	kit.Test(t)
}

var began = time.Now()

// bookForKit is newBook inside or outside a bubble.
func bookForKit(t *testing.T, profile sheetstest.Profile) (b book) {
	if virtual := time.Now().Before(began); virtual {
		return newBook(t, sheetstest.Options{Profile: profile, Faults: slow})
	}

	// The check of listings runs in real time. Its set-up need not.
	synctest.Test(t, func(t *testing.T) { b = newBook(t, sheetstest.Options{Profile: profile}) })
	b.quota = -1
	return b
}
