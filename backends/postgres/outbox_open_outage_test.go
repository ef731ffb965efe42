package postgres_test

import (
	"testing"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/proxy"
)

// These tests check outbox.Open, with a warm cache, while processes, connections and servers are lost.

// Each new process submits all payments of the killed one again, including those that had no answer.
func TestOpenOutboxIsKilled(t *testing.T) {
	t.Parallel()
	for name, storeOf := range receiptStores {
		t.Run(name, func(t *testing.T) {
			load, s := newPaymentLoad(t), storeOf.inNewSchema(t)
			writer := s.startsWriter("Open on a " + name)

			for range 2 {
				load.startProcess(writer(t, "")).stop()
				load.verify(s.leftByWriter(t, ""))
			}

			// Beside another replica, it dies with the locks of its rounds.
			survivor := load.start("survivor", s.open(t))
			load.startProcess(writer(t, "")).stop()
			survivor.awaitProgress()
			survivor.stop()

			assert.Equal(t, load.failures.Load(), 0)
			load.verify(s.leftByWriter(t, ""))
		})
	}
}

// outlives keeps an outbox busy on each of receiptStores. Both must go on after each outage, and lose nothing.
func outlives(t *testing.T, db *postgres.DB, outages ...func()) {
	payers := map[*receiptStore]*payer{}
	for name, storeOf := range receiptStores {
		store := storeOf(db)
		payers[store] = newPaymentLoad(t).start(name, store)
	}

	for _, outage := range outages {
		outage()
		for _, p := range payers {
			p.awaitProgress()
		}
	}

	for store, p := range payers {
		p.stop()
		p.load.verify(store)
	}
}

func TestOpenOutboxOutlivesItsConnections(t *testing.T) {
	t.Parallel()
	link := assert.Value(proxy.New("unix", server.Socket()))
	t.Cleanup(func() { link.Close() })

	outlives(t, withPoolOfFour(t, connStringOf(link.Addr().String()), newSchema(t)), link.Cut, link.Cut, link.Cut)
}

func TestOpenOutboxOutlivesAKilledServer(t *testing.T) {
	t.Parallel()
	c := newCluster(t)

	outlives(t, open(t, c.pool, postgres.Config{}), func() {
		c.primary.Kill()
		assert.Must(t, c.primary.Run())
	})
}

// The primary is lost with commits that wait for the standby.
func TestOpenOutboxOutlivesASynchronousFailover(t *testing.T) {
	t.Parallel()
	c := newSynchronousCluster(t)

	outlives(t, c.process("application_name", "payers"), func() {
		c.standby.Quit()
		storetest.Until(t, "a wait for the standby", func() bool { return c.isWaiting("payers") })
		c.failOver()
	})
}

func TestOpenOutboxForgetsWhatAFailoverHasLost(t *testing.T) {
	onEachStore(t, func(t *testing.T, storeOf receiptsOf) {
		forgetsLostRecord(t, func(db *postgres.DB) payFunc {
			payments := openPayments(t, storeOf(db))
			return func(ids ...string) int { return payCents(t, payments, ids...) }
		})
	})
}
