package postgres_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/internal/storetest"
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
