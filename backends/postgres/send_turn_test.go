package postgres_test

import (
	"testing"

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
