package postgres_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/hint"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/internal/testenv/proxy"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/schedule"
)

const (
	fleetKeys      = 10
	replicaCallers = 20
)

type accountRecord = outbox.Record[outboxtest.Account, outboxtest.Receipt]

// replica is one instance of a program. The field Call of its payments selects their key.
type replica struct {
	db    *postgres.DB
	store *receiptStore
	lanes submitter[outboxtest.Payment, outboxtest.Receipt]
}

// submitter is a ferry, or a result of [outbox.Open].
type submitter[I, Row any] interface {
	Submit(ctx context.Context, input I) (outbox.Outcome[Row], error)
}

func keyOfPayment(p outboxtest.Payment) string { return fmt.Sprint(p.Call) }

// newReplica returns a replica whose batches take stepTime between their read and their write.
func newReplica(t *testing.T, db *postgres.DB, stepTime time.Duration) *replica {
	return newReplicaOn(t, db, newReceipts(db), outbox.Config{}, stepTime)
}

func newReplicaOn(t *testing.T, db *postgres.DB, store *receiptStore, config outbox.Config, stepTime time.Duration) *replica {
	lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, keyOfPayment, slowPayments(config, stepTime).Provide(store).Call)
	t.Cleanup(func() { assert.NoError(t, lanes.Close(context.Background())) })
	return &replica{db, store, lanes}
}

func slowPayments(config outbox.Config, stepTime time.Duration) paymentPipeline {
	write := paymentsWith(config)
	commit := write.Fold.Write
	write.Fold.Write = func(table receiptTable, ctx context.Context, key string, read, next accountRecord) (accountRecord, error) {
		time.Sleep(stepTime) // The server's locks know only real time.
		return commit(table, ctx, key, read, next)
	}
	return write
}

// withPoolOfFour opens a DB with the pool that pgx gives a machine of up to four cores.
func withPoolOfFour(t *testing.T, connString string, config postgres.Config) *postgres.DB {
	return open(t, newPool(t, connString, func(c *pgxpool.Config) { c.MaxConns = 4 }), config)
}

// runFleet keeps all replicas busy on the same keys until each caller of the first has made so many calls. It then repeats
// the calls that have failed, checks the books, and returns the number of those calls.
func runFleet(t *testing.T, calls int, fleet ...*replica) int {
	var (
		first, others sync.WaitGroup
		done          atomic.Bool
		submitted     atomic.Int64

		mu     sync.Mutex
		failed []outboxtest.Payment
	)
	pay := func(r *replica) {
		payment := outboxtest.Payment{ID: fmt.Sprint(submitted.Add(1)), Call: rand.N(fleetKeys)}
		if _, err := r.lanes.Submit(t.Context(), payment); err != nil {
			t.Log(err)
			mu.Lock()
			defer mu.Unlock()
			failed = append(failed, payment)
		}
	}

	for range replicaCallers {
		first.Go(func() {
			for range calls {
				pay(fleet[0])
			}
		})
		for _, other := range fleet[1:] {
			others.Go(func() {
				for !done.Load() {
					pay(other)
				}
			})
		}
	}
	first.Wait()
	done.Store(true)
	others.Wait()

	for _, payment := range failed {
		assert.Value(fleet[0].lanes.Submit(t.Context(), payment))
	}
	assert.Equal(t, bookedEntries(t, fleet[1].store), int(submitted.Load()))
	return len(failed)
}

// bookedEntries checks that each key of a fleet has one row for each entry of its state, and returns their number.
func bookedEntries(t *testing.T, store *receiptStore) (total int) {
	write := outbox.New(outboxtest.Payment.Ident, outboxtest.Book, outbox.Config{})

	for n := range fleetKeys {
		key := fmt.Sprint(n)
		assert.Value(write.Provide(store).Resume(t.Context(), key))
		entries := assert.Value(write.Fold.Read(store, t.Context(), key)).State.Entries
		assert.Equal(t, len(assert.Value(store.Rows(hint.InAnyOrder(t.Context()), key))), entries)
		total += entries
	}
	return total
}

func TestNoReplicaStarves_BesideFasterOnes(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("makes thousands of commits")
	}

	for name, odd := range map[string]struct{ stepTime, delay time.Duration }{
		"slower":       {stepTime: 50 * time.Millisecond},
		"more distant": {delay: 10 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			config := newSchema(t)
			link := assert.Value(proxy.New("unix", server.Socket()))
			t.Cleanup(func() { link.Close() })

			fleet := []*replica{newReplica(t, withPoolOfFour(t, connStringOf(link.Addr().String()), config), odd.stepTime)}
			link.Slow(odd.delay)
			for range 2 {
				fleet = append(fleet, newReplica(t, withPoolOfFour(t, server.ConnString("postgres"), config), 0))
			}
			assert.Equal(t, runFleet(t, 5, fleet...), 0)
		})
	}
}

// The others take no turns, so calls may fail.
func TestRoundsBesideOtherPaths(t *testing.T) {
	t.Parallel()
	config := newSchema(t)

	var fleet []*replica
	for _, path := range append([]commitPath{inRound}, commitPaths...) {
		db := withPoolOfFour(t, server.ConnString("postgres"), config)
		fleet = append(fleet, newReplicaOn(t, db, storesOf[outboxtest.Receipt](db.Kind("test")).on(path), path.config, 0))
	}

	db := withPoolOfFour(t, server.ConnString("postgres"), config)
	inTwoWrites := outbox.OnEngine[outboxtest.Receipt](outboxtest.InTwoWrites(db.Kind("test")))
	fleet = append(fleet, newReplicaOn(t, db, inTwoWrites, outbox.Config{}, 0))

	runFleet(t, 10, fleet...)
}

func TestACallerThatGivesUpFailsNoOtherOfItsRound(t *testing.T) {
	t.Parallel()
	db := newDB(t, nil)

	var callers sync.WaitGroup
	for n := range 16 {
		callers.Go(func() {
			key := fmt.Sprint(n)
			for id := range 20 {
				patient := n%2 == 0
				ctx, cancel := context.WithCancel(t.Context())
				if !patient {
					time.AfterFunc(rand.N(5*time.Millisecond), cancel)
				}

				_, err := outboxtest.Pay(ctx, newReceipts(db), outbox.Config{Retry: schedule.Recurs(0)}, key, fmt.Sprint(id))
				cancel()
				if patient {
					assert.NoError(t, err)
				}
			}
		})
	}
	callers.Wait()
}
