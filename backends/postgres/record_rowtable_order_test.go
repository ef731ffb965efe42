package postgres_test

import (
	"strings"
	"sync"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
)

// A write of c, d and a has drawn its numbers, and waits for the row a. Another process then puts c.
func TestAPutDoesNotOvertakeTheSameRows(t *testing.T) {
	t.Parallel()
	rows := []durable.StoredRow{{ID: "c", Body: []byte("1")}, {ID: "d", Body: []byte("2")}, {ID: "a", Body: []byte("3")}}
	writes := map[string]func(durable.Engine) error{
		"put": func(e durable.Engine) error { return e.Put(t.Context(), "k", rows) },
		"settle": func(e durable.Engine) error {
			record := assert.Value(e.Commit(t.Context(), "k", 0, durable.StoredRecord{Body: []byte("{}"), Behind: true}))
			return e.Settle(t.Context(), "k", record.Fence, nil, rows)
		},
	}

	for name, write := range writes {
		t.Run(name, func(t *testing.T) {
			config := newSchema(t)
			process := func() *postgres.DB { return open(t, newPool(t, server.ConnString("postgres"), nil), config) }
			slow, fast := process(), process()

			blocker := stockTable{t: t, db: slow}.hold("INSERT INTO SCHEMA.view_row (kind, key, id, seq, body) VALUES ('test', 'k', 'a', 1, '')")
			var calls sync.WaitGroup
			calls.Go(func() { assert.NoError(t, write(slow.Kind("test"))) })
			holder := awaitLockWait(t, admin, config)

			calls.Go(func() { assert.NoError(t, fast.Kind("test").Put(t.Context(), "k", rows[:1])) })
			storetest.Until(t, "the end of the put, or its wait", func() bool {
				const waitingOrDone = `SELECT pid::text FROM pg_stat_activity WHERE $1 = ANY (pg_blocking_pids(pid))
					UNION ALL SELECT id FROM SCHEMA.view_row`
				return len(texts(t, slow.In(waitingOrDone), holder)) > 0
			})
			assert.Must(t, blocker.Rollback(t.Context()))
			calls.Wait()

			var order strings.Builder
			for _, row := range assert.Value(slow.Kind("test").Rows(t.Context(), "k")) {
				order.Write(row.Body)
			}
			assert.Equal(t, order.String(), "123")
		})
	}
}
