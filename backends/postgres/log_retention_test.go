package postgres_test

import (
	"fmt"
	"maps"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/suites/servicetest"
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
			servicetest.RetentionRemoves(t, open(t, pool, config), "counter")
		})
	}
}
