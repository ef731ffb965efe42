package postgres_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/internal/assert"
)

func TestTurns(t *testing.T) {
	t.Parallel()
	pooler := assert.Value(server.Pooler())
	t.Cleanup(func() { pooler.Close() })
	config := newSchema(t)
	at := func(connString string) durable.Kind { return open(t, newPool(t, connString, nil), config).Kind("test") }
	storetest.Turns(t, at(pooler.ConnString("postgres")+" default_query_exec_mode=exec"), at(server.ConnString("postgres")))
}

// More writers want a turn than PgBouncer has connections. The holder of the turn still commits.
func TestBoundedTurns_LeavePoolerConnections(t *testing.T) {
	t.Parallel()
	const writers, connections = 24, 20
	pooler, config := assert.Value(server.Pooler()), newSchema(t)
	t.Cleanup(func() { pooler.Close() })
	db := open(t, newPool(t, pooler.ConnString("stock")+" default_query_exec_mode=exec pool_max_conns=80", nil), config)
	take := func() func() {
		return db.Engine("test").TakeTurn(t.Context(), "k", storetest.Patience, storetest.Patience)
	}
	release := take()
	var all sync.WaitGroup
	var refused atomic.Int64
	for range writers - 1 {
		all.Go(func() {
			if release := take(); release != nil {
				release()
			} else {
				refused.Add(1)
			}
		})
	}
	defer all.Wait()
	defer release()
	storetest.Until(t, "the waiters", func() bool {
		return int(refused.Load())+len(texts(t, "SELECT mode FROM pg_locks WHERE locktype = 'advisory' AND NOT granted")) >= connections-1
	})
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	assert.Value(newLogs(db).Commit(ctx, "k", emptyLog, appended(emptyLog)))
}
