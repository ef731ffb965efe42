package postgres_test

import (
	"context"
	"maps"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/servicetest"
)

// textModes are the query modes in which arguments and results travel as text.
var textModes = []pgx.QueryExecMode{pgx.QueryExecModeExec, pgx.QueryExecModeSimpleProtocol}

func newDBWithSettings(t *testing.T, mode pgx.QueryExecMode, settings map[string]string) *postgres.DB {
	t.Helper()
	config := newSchema(t)
	config.ViewTimeout = storetest.Patience

	pool := newPool(t, server.ConnString("postgres"), func(c *pgxpool.Config) {
		c.ConnConfig.DefaultQueryExecMode = mode
		maps.Copy(c.ConnConfig.RuntimeParams, settings)
	})
	return open(t, pool, config)
}

func TestRetentionWithGermanDates(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("waits for entries to expire")
	}

	for _, mode := range textModes {
		t.Run(mode.String(), func(t *testing.T) {
			t.Parallel()
			servicetest.RetentionRemoves(t, newDBWithSettings(t, mode, map[string]string{"DateStyle": "German"}), "counter")
		})
	}
}

func TestTimesInAnyFormat(t *testing.T) {
	t.Parallel()

	// These have every style of dates and of intervals, and every order of a date's fields.
	tests := []map[string]string{
		{"DateStyle": "German", "IntervalStyle": "iso_8601", "TimeZone": "Europe/Berlin"},
		{"DateStyle": "SQL, DMY", "IntervalStyle": "sql_standard", "TimeZone": "Asia/Kolkata"},
		{"DateStyle": "Postgres, MDY", "IntervalStyle": "postgres_verbose", "TimeZone": "America/St_Johns"},
		{"DateStyle": "ISO, YMD", "IntervalStyle": "postgres", "TimeZone": "Pacific/Kiritimati"},
	}
	for _, mode := range textModes {
		for _, settings := range tests {
			t.Run(mode.String()+"/"+settings["DateStyle"], func(t *testing.T) {
				t.Parallel()
				db := newDBWithSettings(t, mode, settings)

				t.Run("clock", func(t *testing.T) { checkClock(t, db.Kind("clock").(durable.Clock)) })
				t.Run("age of a record", func(t *testing.T) { checkRecordAge(t, db.Kind("records")) })
				t.Run("age of a checkpoint", func(t *testing.T) { checkCheckpointAge(t, db) })
				t.Run("timeouts of a view", func(t *testing.T) { checkBatchView(t, db) })
			})
		}
	}
}

// serverTime reads the server's clock in the binary format.
func serverTime(t *testing.T) (now time.Time) {
	t.Helper()
	assert.Must(t, admin.QueryRow(t.Context(), "SELECT clock_timestamp()").Scan(&now))
	return now
}

func checkClock(t *testing.T, clock durable.Clock) {
	before := serverTime(t)
	now, err := clock.Now(t.Context())
	assert.Must(t, err)

	if after := serverTime(t); now.Before(before) || now.After(after) {
		t.Errorf("got %v, want a time from %v to %v", now, before, after)
	}
}

// wantAgeSince checks the age of something that was already so old at some moment after began.
func wantAgeSince(t *testing.T, got, already time.Duration, began time.Time) {
	t.Helper()
	if most := already + serverTime(t).Sub(began); got <= already || got > most {
		t.Errorf("got the age %v, want more than %v and at most %v", got, already, most)
	}
}

func checkRecordAge(t *testing.T, engine durable.Engine) {
	began := serverTime(t)
	assert.Must(t, assert.Err(engine.Commit(t.Context(), "k", 0, durable.StoredRecord{Body: []byte{}, Behind: true})))

	lag, err := engine.Lag(t.Context())
	assert.Must(t, err)
	wantAgeSince(t, lag.Age, 0, began)
}

// checkCheckpointAge sends an age to the server and reads it back.
func checkCheckpointAge(t *testing.T, db *postgres.DB) {
	const age = 49*time.Hour + 500*time.Millisecond
	engine := db.Kind("logs")

	assert.Must(t, engine.Register(t.Context(), "view"))
	added := []durable.StoredEntry{{Pos: 0, ID: "a", Body: []byte("1")}, {Pos: 1, ID: "b", Body: []byte("2")}}
	_, marks, err := engine.CommitLog(t.Context(), "k", 0, []byte{}, added)
	assert.Must(t, err)

	// A move can only lower the age of a checkpoint.
	run(t, admin, db.In("UPDATE SCHEMA.mark SET since = since - interval '1 year'"))

	began := serverTime(t)
	assert.Must(t, assert.Err(engine.MoveMark(t.Context(), "k", marks[0], backends.Move{Shown: 1, Age: age})))

	lag, err := engine.LagOf(t.Context(), "view")
	assert.Must(t, err)
	wantAgeSince(t, lag.Age, age, began)
}

// checkBatchView runs a Batch view, whose transaction parses the session's statement_timeout as an interval, and reads
// as text when the server loaded its configuration.
func checkBatchView(t *testing.T, db *postgres.DB) {
	view := goferry.TxView("table", func(_ context.Context, b *postgres.Batch, _ []goferry.Entry[note]) error {
		b.Queue("SELECT 1")
		return nil
	})
	service, err := goferry.Open(t.Context(), db, notes(view))
	assert.Must(t, err)
	defer func() { assert.NoError(t, service.Close(t.Context())) }()

	result, err := service.Submit(t.Context(), "k", "a", note{})
	assert.Must(t, err)
	assert.NoError(t, result.ViewErr)
}
