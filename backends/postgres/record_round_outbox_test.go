package postgres_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

func TestRoundsKit(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("kills servers")
	}
	testOutboxKit(t, outbox.Config{}, newReceipts, "serve and write outbox")
	t.Run("step", func(t *testing.T) { outboxtest.StepKit(t, outbox.Config{}, newDB(t, nil).Kind("steps")) })
}

// In virtual time, no step is late.
func TestRoundTripsOfRounds(t *testing.T) {
	t.Parallel()
	tests := []struct {
		config outbox.Config
		pool   int32
		want   string
	}{
		{outbox.Config{}, 3, "[2 2 2 2]"}, // The last is the ROLLBACK.
		{outbox.Config{Window: 5}, 3, "[2 2 2 2]"},
		{outbox.Config{CacheBytes: 1 << 20}, 3, "[2 2 2 3]"}, // The connection prepares each cached write once.
		{outbox.Config{}, 2, "[3 3 3 1]"},                    // Without a round, the connection prepares each write once.
	}
	for _, test := range tests {
		config := newSchema(t)
		synctest.Test(t, func(t *testing.T) {
			var sent statements
			store := newReceipts(open(t, newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
				c.ConnConfig.Tracer = &sent
				c.MaxConns = test.pool
			}), config))
			synctest.Wait()

			var trips []int64
			for _, ids := range [][]string{{"a"}, {"b"}, {"c", "d"}, {"a"}} {
				sent.trips.Store(0)
				assert.Value(outboxtest.Pay(t.Context(), store, test.config, "k", ids...))
				synctest.Wait()
				trips = append(trips, sent.trips.Load())
			}
			assert.Equal(t, fmt.Sprint(trips), test.want)
		})
	}
}

// No virtual time passes, so the limit of the round is not what ends it.
func TestABatchThatFailsLeavesItsRoundAtOnce(t *testing.T) {
	t.Parallel()
	config := newSchema(t)
	step := func(n int, id string) (int, string, error) {
		switch id {
		case "panic":
			panic("in the step")
		case "reject":
			return n, "", errors.New("rejected")
		}
		return n + 1, "\xff", nil
	}

	synctest.Test(t, func(t *testing.T) {
		db := open(t, newPool(t, server.ConnString("postgres"), nil), config)
		assert.Value(db.Engine("test").CommitWithRows(t.Context(), "damaged", 0, []byte("{"), nil))
		write := outbox.New(identity[string], step, outbox.Config{}).Provide(outbox.OnEngine[string](db.Kind("test")))

		call := func(key, id string) error {
			_, err := write.Call(t.Context(), key, []string{id})
			synctest.Wait()
			assert.Equal(t, db.Pool().Stat().AcquiredConns(), 0)
			return err
		}
		assert.ErrorContains(t, call("k", "panic"), "in the step")
		assert.NoError(t, call("k", "reject"))
		assert.Equal(t, failure.IsBadInput(call("k", "bad row")), true)
		assert.Equal(t, failure.IsBadInput(call("k", "bad ID\x00")), true)
		assert.ErrorIs(t, call("damaged", "a"), backends.ErrUndecodable)
	})
}

func TestRoundsInEachQueryMode(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("repeats tests in each mode")
	}
	for _, mode := range queryModes {
		t.Run(mode.String(), func(t *testing.T) {
			db := newDB(t, func(c *pgxpool.Config) { c.ConnConfig.DefaultQueryExecMode = mode })
			useRounds(t, db, "it's a key")
			checksCachedIDs(t, db)
			commitsWhileRowsAreLocked(t, db, inRound)
		})
	}
}
