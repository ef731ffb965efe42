package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/servicetest"
	"github.com/goferry/goferry/internal/testenv/pgserver"
)

// A cancellation that arrives during a COMMIT is raised when the server logs the duration of that
// COMMIT, after it has taken effect.
func TestCancelDuringCommit(t *testing.T) {
	t.Parallel()
	config := newSchema(t)
	s := newLogs(open(t, newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
		params := c.ConnConfig.RuntimeParams
		params["application_name"], params["log_min_duration_statement"] = config.Schema, "0"
		params["commit_delay"], params["commit_siblings"] = "100000", "0"
	}), config))
	for n := range 100 {
		done := make(chan error, 1)
		go func() {
			_, err := s.Commit(t.Context(), fmt.Sprint(n), emptyLog, appended(emptyLog))
			done <- err
		}()
		storetest.Until(t, "the COMMIT", func() bool {
			return len(done) > 0 || len(texts(t, `SELECT pg_cancel_backend(pid)::text FROM pg_stat_activity
				WHERE application_name = $1 AND state = 'active' AND query = 'COMMIT'`, config.Schema)) > 0
		})
		err := <-done
		if log, _ := s.Read(t.Context(), fmt.Sprint(n)); err != nil && log.Len == 1 {
			if !errors.Is(err, backends.ErrUnknown) {
				t.Errorf("got %v for a write that committed, want it unknown", err)
			}
			return
		}
	}
	t.Error("no cancellation hit a COMMIT")
}

// While the synchronous standby is absent, a commit is interrupted. It is visible, but its retry
// must not find it before a standby has it.
func TestDuplicateWaitsForTheStandby(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts two servers")
	}
	primary := assert.Value(pgserver.Start("synchronous_standby_names = '*'"))
	t.Cleanup(func() { primary.Close() })
	local := newPool(t, primary.ConnString("postgres")+" synchronous_commit=local", nil)
	assert.Must(t, postgres.Migrate(t.Context(), local, postgres.Config{}))
	run(t, local, `CREATE ROLE app LOGIN; GRANT USAGE ON SCHEMA goferry TO app;
		GRANT ALL ON ALL TABLES IN SCHEMA goferry TO app; GRANT ALL ON ALL SEQUENCES IN SCHEMA goferry TO app`)
	db := open(t, newPool(t, primary.ConnString("postgres")+" user=app", nil), postgres.Config{})
	logs, records := durable.NewLog[string, int, string, string](db.Kind("test")), kinds[0].Of(db)

	waits := func() bool {
		return assert.Value(local.Exec(t.Context(), "SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND usename = 'app'")).RowsAffected() > 0
	}
	for i, call := range []func(context.Context) error{
		func(ctx context.Context) error {
			_, err := logs.Commit(ctx, "k", emptyLog, appended(emptyLog))
			return err
		},
		func(ctx context.Context) error { _, err := records.Commit(ctx, "k", none(), logOf("a")); return err },
		func(ctx context.Context) error { _, err := logs.ReadFor(ctx, "k", []string{"0"}); return err },
		func(ctx context.Context) error { _, err := records.Read(ctx, "k"); return err },
	} {
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() { done <- call(ctx) }()
		storetest.Until(t, "a wait for the standby", func() bool { return len(done) > 0 || waits() })
		cancel()
		if err := <-done; !errors.Is(err, backends.ErrUnknown) {
			t.Fatalf("call %d: got %v, want it unknown", i, err)
		}
		storetest.Until(t, "the end of its transaction", func() bool {
			return assert.Value(local.Exec(t.Context(), "SELECT FROM pg_stat_activity WHERE backend_xid IS NOT NULL AND usename = 'app'")).RowsAffected() == 0
		})
	}
	assert.Equal(t, assert.Value(logs.ReadFor(t.Context(), "k", []string{"new"})).Len, 1) // No duplicate, no wait.

	standby := assert.Value(primary.Standby())
	t.Cleanup(func() { standby.Close() })
	before := db.Stats().Transactions
	_, found := assert.Value(logs.ReadFor(t.Context(), "k", []string{"0"})).Find("0")
	mustRead(t, records, "k")
	assert.Equal(t, printed(found, len(mustRead(t, records, "k").Body.Entries), db.Stats().Transactions-before), "true 1 2")

	t.Run("retention", func(t *testing.T) { servicetest.RetentionRemoves(t, db, "counter") })
}
