package postgres_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
)

// comparisons counts the statements that compare all settings of a session with their saved values.
type comparisons struct {
	statements
	count atomic.Int64
}

func (c *comparisons) TraceBatchQuery(_ context.Context, _ *pgx.Conn, data pgx.TraceBatchQueryData) {
	if strings.Contains(data.SQL, "WHERE current_setting(name) <> saved") {
		c.count.Add(1)
	}
}

// soleSession is a store on a pool of one connection, without hooks.
type soleSession struct {
	*shownLogs
	t        *testing.T
	compared comparisons
}

func newSoleSession(t *testing.T, connString string) *soleSession {
	s := &soleSession{t: t}
	pool := newPool(t, connString, func(c *pgxpool.Config) {
		c.MaxConns = 1
		c.ConnConfig.Tracer = &s.compared
	})

	config := postgres.Config{Schema: fmt.Sprint("session", schemas.Add(1)), ViewTimeout: storetest.Patience}
	assert.Must(t, postgres.Migrate(t.Context(), pool, config))
	s.shownLogs = newShownLogs(open(t, pool, config))
	return s
}

// commit commits an entry whose view runs sql, and returns how often that has compared all settings.
func (s *soleSession) commit(sql string) int64 {
	s.t.Helper()
	before := s.compared.count.Load()

	results := assert.Value(s.bothViews(sql, noArgs)["tx"].Call(s.t.Context(), "k", []string{fmt.Sprint(schemas.Add(1))}))
	assert.Equal(s.t, fmt.Sprint(results[0].Status), "projected")
	return s.compared.count.Load() - before
}

// show returns the session's value of an SQL expression.
func (s *soleSession) show(expression string) (value string) {
	s.t.Helper()
	assert.Must(s.t, s.db.Pool().QueryRow(s.t.Context(), "SELECT "+expression).Scan(&value))
	return value
}

// Law ContainedSettings: a connection compares its settings once, and still undoes what later views change.
func TestSettingsAreComparedOncePerConnection(t *testing.T) {
	t.Parallel()
	const state = `concat_ws(' ', session_user, current_user, current_setting('synchronous_commit'),
		(SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()))`
	s := newSoleSession(t, server.ConnString("postgres"))
	before := s.show(state)
	assert.Equal(t, s.commit("SELECT 1"), 1)

	for _, view := range []string{
		"SET synchronous_commit = off",
		"SET ROLE pg_monitor",
		"SET SESSION AUTHORIZATION pg_monitor",
		"SET SESSION AUTHORIZATION pg_monitor; SET ROLE pg_read_all_stats",
		"SELECT pg_advisory_lock(pg_backend_pid())",
	} {
		assert.Equal(t, s.commit(view), 0)
		assert.Equal(t, s.show(state), before)
	}
}

// Law ContainedSettings: what the application sets on a connection of the pool survives every later commit.
func TestSettingsOfTheApplicationSurvive(t *testing.T) {
	t.Parallel()
	s := newSoleSession(t, server.ConnString("postgres"))
	s.commit("SELECT 1")

	run(t, s.db.Pool(), "SET work_mem = '7MB'")
	for range 2 {
		s.commit("SET work_mem = '9MB'")
		assert.Equal(t, s.show("current_setting('work_mem')"), "7MB")
	}

	// RESET ALL leaves a role alone, so from the second commit on only the roles are restored.
	run(t, s.db.Pool(), "RESET work_mem; SET ROLE postgres")
	for _, view := range []string{"SELECT 1", "SET ROLE pg_monitor", "SET SESSION AUTHORIZATION pg_monitor"} {
		s.commit(view)
		assert.Equal(t, s.show("session_user || ' ' || current_setting('role')"), "postgres postgres")
	}
}

// Law ContainedSettings: the session has the same values as before the server's default changed, but RESET ALL no
// longer restores them.
func TestSettingsAreComparedAgainAfterAReload(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("starts a server")
	}
	const setting = "current_setting('synchronous_commit')"
	s := newSoleSession(t, ownServer(t).ConnString("postgres"))
	s.commit("SELECT 1")

	run(t, s.db.Pool(), "ALTER SYSTEM SET synchronous_commit = off")
	run(t, s.db.Pool(), "SELECT pg_reload_conf()")
	storetest.Until(t, "the reload", func() bool { return s.show(setting) == "off" })

	run(t, s.db.Pool(), "SET synchronous_commit = on")
	s.commit("SELECT 1")
	assert.Equal(t, s.show(setting), "on")
}
