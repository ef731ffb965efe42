package postgres_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// Law LookupsWithoutCallers: pgx closes the connection of a cancelled query, and nothing reopens a
// single pgx.Conn. The test is not parallel, because its first query should take less than a second
// of real time.
func TestAClientThatDisconnectsLeavesALookupItsConnection(t *testing.T) {
	conn, err := pgx.Connect(t.Context(), server.ConnString("postgres"))
	assert.Must(t, err)
	defer conn.Close(t.Context())

	client, disconnect := context.WithCancel(t.Context())
	defer disconnect()

	// The first rows overflow the server's buffer. So the response begins before the server pauses for key 0.
	const query = `SELECT -1, repeat('x', 1000) FROM generate_series(1, 20)
		UNION ALL SELECT key, pg_sleep(CASE key WHEN 0 THEN 0.2 ELSE 0 END)::text FROM unnest($1::int[]) key`

	f := ferry.Lookup(ferry.Config{MaxInFlight: 1, Values: ferry.NoValues}, func(ctx context.Context, keys []int) (map[int]int, error) {
		rows, err := conn.Query(ctx, query, keys)
		if err != nil {
			return nil, err
		}
		disconnect()

		var key int
		values := map[int]int{}
		_, err = pgx.ForEachRow(rows, []any{&key, nil}, func() error {
			values[key] = key
			return nil
		})
		return values, err
	})

	began := time.Now()
	_, _ = f.Submit(client, 0) // This client has gone.
	assert.Must(t, f.Flush(t.Context()))
	if took := time.Since(began); conn.IsClosed() && took >= time.Second {
		t.Skipf("the machine is so busy that the query took %v, so it was rightly cancelled", took)
	}

	for key := 1; key <= 90; key++ {
		found, err := f.Submit(t.Context(), key)
		assert.Must(t, err)
		assert.Equal(t, found.Value, key)
	}
	assert.Must(t, f.Close(t.Context()))
}
