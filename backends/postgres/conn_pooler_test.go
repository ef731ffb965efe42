package postgres_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/servicetest"
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

// The stores work with a PgBouncer that gives the connection to another client after each
// transaction, in each query mode that the documentation allows.
func TestPooler(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("repeats the suites")
	}
	pooler, err := server.Pooler()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { pooler.Close() })
	for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol, pgx.QueryExecModeCacheDescribe} {
		t.Run(mode.String(), func(t *testing.T) {
			if mode == pgx.QueryExecModeCacheStatement && !pgserver.PoolerPrepares() {
				t.Skip("needs PgBouncer 1.21 or later")
			}
			t.Parallel()
			set := func(c *pgxpool.Config) { c.ConnConfig.DefaultQueryExecMode = mode }
			t.Run("kit", func(t *testing.T) {
				t.Parallel()
				s := schema[*rows]{of: newNameRows, config: newSchema(t), server: pooler, set: set}
				kit := tell(s, rowKit(s.open))
				kit.Histories = 50
				kit.Test(t)
			})
			t.Run("logs", func(t *testing.T) {
				t.Parallel()
				s := schema[*logs]{of: newLogs, config: newSchema(t), server: pooler, set: set}
				kit := tell(s, logKit(s.open))
				kit.Histories = 50
				kit.Test(t)
			})
			t.Run("views in transactions", func(t *testing.T) {
				t.Parallel()
				inTx(t, newPool(t, pooler.ConnString("postgres"), set))
			})
			t.Run("batches", func(t *testing.T) {
				t.Parallel()
				inBatches(t, newPool(t, pooler.ConnString("postgres"), set))
			})
			t.Run("write through", func(t *testing.T) {
				t.Parallel()
				db := open(t, newPool(t, pooler.ConnString("postgres"), set), newSchema(t))
				checksCachedIDs(t, db)
				commitsWhileRowsAreLocked(t, db, withoutRound)
				rejectsRows(t, db, addRowCheck, dropRowCheck)
			})
			t.Run("rounds", func(t *testing.T) {
				t.Parallel()
				config := newSchema(t)
				var fleet []*replica
				for range 3 {
					fleet = append(fleet, newReplica(t, open(t, newPool(t, pooler.ConnString("postgres"), set), config), 0))
				}
				commitsWhileRowsAreLocked(t, fleet[0].db, inRound)
				assert.Equal(t, runFleet(t, 10, fleet...), 0)
			})
			t.Run("outbox.Open", func(t *testing.T) {
				onEachStore(t, func(t *testing.T, storeOf receiptsOf) {
					scalesOut(t, schema[*receiptStore]{of: storeOf, config: newSchema(t), server: pooler, set: set})
				})
			})
			t.Run("reset", func(t *testing.T) {
				onEachStore(t, func(t *testing.T, storeOf receiptsOf) {
					forgetsResetRecord(t, open(t, newPool(t, pooler.ConnString("postgres"), set), newSchema(t)), storeOf)
				})
			})
			t.Run("typed tables", func(t *testing.T) {
				t.Parallel()
				tablesShareAPool(t, pooler.ConnString("postgres")+" pool_max_conns=4", set)
			})
			t.Run("witnesses", func(t *testing.T) {
				t.Parallel()
				checksWitnesses(t, newPool(t, pooler.ConnString("postgres"), set))
			})
			t.Run("retention", func(t *testing.T) {
				t.Parallel()
				servicetest.RetentionRemoves(t, open(t, newPool(t, pooler.ConnString("postgres"), set), newSchema(t)), "counter")
			})
			t.Run("cancelled commits", func(t *testing.T) {
				t.Parallel()
				storetest.Cancelled(t, kinds[0].Of(open(t, newPool(t, pooler.ConnString("postgres"), set), newSchema(t))), 2000)
			})
		})
	}
}

// The query mode describe_exec prepares a statement in one round trip and runs it in the next. With
// a pooler, another client may prepare its own statement in between, and that would run. So Open
// refuses this mode, but only with a pooler.
func TestPoolerRunsAnothersStatement(t *testing.T) {
	t.Parallel()
	pooler, err := server.Pooler()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { pooler.Close() })
	config := newSchema(t)
	set := func(c *pgxpool.Config) { c.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeDescribeExec }
	wantSchema(t, newPool(t, server.ConnString("postgres"), set), config)
	_, err = postgres.Open(t.Context(), newPool(t, pooler.ConnString("postgres"), set), config)
	if !errors.Is(err, postgres.ErrUnsafe) || !strings.Contains(err.Error(), "describe exec") {
		t.Errorf("got %v, want ErrUnsafe for the query mode", err)
	}
}
