package postgres_test

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/retention"
	"github.com/goferry/goferry/internal/stable/hint"
)

// Each query mode runs with other settings that a user may have. TestPooler covers the modes behind a pooler.
func TestRetentionWithAnyPool(t *testing.T) {
	t.Parallel()

	tests := []struct {
		mode     pgx.QueryExecMode
		maxConns int32
		settings map[string]string
	}{
		{pgx.QueryExecModeCacheStatement, 1, map[string]string{"default_transaction_isolation": "serializable"}},
		{pgx.QueryExecModeCacheDescribe, 4, map[string]string{"default_transaction_isolation": "repeatable read"}},
		{pgx.QueryExecModeDescribeExec, 4, map[string]string{"search_path": "nowhere", "row_security": "off", "synchronous_commit": "off"}},
		{pgx.QueryExecModeExec, 4, map[string]string{"TimeZone": "Asia/Kathmandu", "synchronous_commit": "local"}},
		{pgx.QueryExecModeSimpleProtocol, 4, map[string]string{"lock_timeout": "1s", "idle_in_transaction_session_timeout": "10s"}},
	}
	for _, tt := range tests {
		t.Run(tt.mode.String(), func(t *testing.T) {
			t.Parallel()

			// The role has only the grants of the manual.
			config := newSchema(t)
			config.Durability = postgres.Relaxed
			run(t, admin, fmt.Sprintf(`CREATE ROLE %[1]q LOGIN; GRANT USAGE ON SCHEMA %[1]q TO %[1]q;
				GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA %[1]q TO %[1]q;
				GRANT USAGE ON ALL SEQUENCES IN SCHEMA %[1]q TO %[1]q`, config.Schema))

			pool := newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
				c.MaxConns = tt.maxConns
				c.ConnConfig.User = config.Schema
				c.ConnConfig.DefaultQueryExecMode = tt.mode
				maps.Copy(c.ConnConfig.RuntimeParams, tt.settings)
			})
			retentionRemoves(t, open(t, pool, config))
		})
	}
}

// retentionRemoves checks that retention removes finished keys, and all entries but the last of other keys.
func retentionRemoves(t *testing.T, db *postgres.DB) {
	const finished = 1000
	d := goferry.Define("counter", func(_, n int) ([]int, error) { return []int{n}, nil }, func(_, n int) int { return n })
	d.Logger = slog.New(slog.DiscardHandler)

	// Short logs expire in shared transactions, and long ones in their own.
	lengths := map[string]int{"short": 2, "long": hint.ShortLog + 2}
	writer, err := goferry.Open(t.Context(), db, d)
	assert.Must(t, err)
	for key, length := range lengths {
		for id := range length {
			assert.NoError(t, assert.Err(writer.Submit(t.Context(), key, fmt.Sprint(id), 1)))
			assert.NoError(t, assert.Err(writer.Submit(t.Context(), "finished "+key, fmt.Sprint(id), finished)))
		}
	}
	assert.Must(t, writer.Close(t.Context()))

	d.Retention = goferry.Retention{Entries: time.Second, IDs: time.Second}
	d.Finished = func(state int) bool { return state == finished }
	service, err := goferry.Open(context.WithValue(t.Context(), retention.HurryKey{}, 100_000), db, d)
	assert.Must(t, err)
	defer func() { assert.NoError(t, service.Close(t.Context())) }()

	e := db.Kind("counter").(durable.Expirer)
	want := map[string]int{"short": 1, "long": 1, "finished short": 0, "finished long": 0}
	for key, entries := range want {
		storetest.Until(t, "the expiry of "+key, func() bool {
			time.Sleep(20 * time.Millisecond)
			remaining, err := e.Identities(t.Context(), key, 0, 2*hint.ShortLog)
			return err == nil && len(remaining) == entries
		})
	}

	keys, _, err := e.ListLogs(t.Context(), "")
	assert.NoError(t, err)
	assert.EqualSlices(t, keys, []string{"long", "short"})
}
