package postgres_test

import (
	"context"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
)

// depositFunc adds cents to one key, and returns the new balance.
type depositFunc func(id string, cents int) int

// wantLostWriteStaysLost does to the tables what the crash of a server process does under synchronous_commit=off: it
// undoes a write and sets the sequence back. A second process then gets the fence that the first has last seen.
func wantLostWriteStaysLost(t *testing.T, startProcess func(*postgres.DB) depositFunc) {
	t.Helper()
	config := newSchema(t)
	config.Durability = postgres.Relaxed
	db := open(t, newPool(t, server.ConnString("postgres"), nil), config)
	first, second := startProcess(db), startProcess(db)

	rewind := db.In("SELECT setval('SCHEMA.fence', 1000)")
	run(t, admin, rewind)
	assert.Equal(t, first("lost", 70_000), 70_000)

	run(t, admin, db.In("DELETE FROM SCHEMA.record WHERE kind <> ''; DELETE FROM SCHEMA.view_row"))
	run(t, admin, db.In("DELETE FROM SCHEMA.mark; DELETE FROM SCHEMA.entry; DELETE FROM SCHEMA.log"))
	run(t, admin, rewind)

	assert.Equal(t, second("new", 1), 1)
	assert.Equal(t, first("late", 1), 2)
}

func TestRelaxedLeavesAnOpenOutboxNoCache(t *testing.T) {
	onEachStore(t, func(t *testing.T, storeOf receiptsOf) {
		wantLostWriteStaysLost(t, func(db *postgres.DB) depositFunc {
			payments := openPayments(t, storeOf(db))

			return func(id string, cents int) int {
				outcome := assert.Value(payments.Submit(t.Context(), outboxtest.Payment{ID: id, Cents: cents}))
				return outcome.Result.Row.After.Cents
			}
		})
	})
}

func TestRelaxedOverridesCacheBytes(t *testing.T) {
	onEachStore(t, func(t *testing.T, storeOf receiptsOf) {
		wantLostWriteStaysLost(t, func(db *postgres.DB) depositFunc {
			write := paymentsWith(outboxtest.Cached).Provide(storeOf(db))

			return func(id string, cents int) int {
				outcomes := assert.Value(write.Call(t.Context(), "k", []outboxtest.Payment{{ID: id, Cents: cents}}))
				return outcomes[0].Result.Row.After.Cents
			}
		})
	})
}

func TestRelaxedLeavesAServiceNoCache(t *testing.T) {
	t.Parallel()
	decide := func(_, n int) ([]int, error) { return []int{n}, nil }
	sums := goferry.Define("sums", decide, func(sum, n int) int { return sum + n })

	wantLostWriteStaysLost(t, func(db *postgres.DB) depositFunc {
		wrapped := goferry.WithFaults(db, faults.New(faults.Plan{})) // A wrapper must not bring the cache back.
		service := assert.Value(goferry.Open(t.Context(), wrapped, sums))
		t.Cleanup(func() { assert.NoError(t, service.Close(context.Background())) })

		return func(id string, cents int) int {
			assert.Value(service.Submit(t.Context(), "k", id, cents))
			sum, _, err := service.State(t.Context(), "k")
			assert.Must(t, err)
			return sum
		}
	})
}
