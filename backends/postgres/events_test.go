package postgres_test

import (
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/servicetest"
)

func TestEventsView(t *testing.T) {
	t.Parallel()

	pool, err := pgxpool.New(t.Context(), server.ConnString("postgres"))
	assert.Must(t, err)
	t.Cleanup(pool.Close)

	config := newSchema(t)
	db := open(t, pool, config)
	want := servicetest.SeedEvents(t, db, "\uFFFD")

	file, err := os.ReadFile("events.sql")
	assert.Must(t, err)

	schema := pgx.Identifier{config.Schema}.Sanitize() + "."
	inSchema := strings.NewReplacer("goferry.", schema, "goferry_events", schema+"goferry_events").Replace
	assert.Must(t, assert.Err(pool.Exec(t.Context(), inSchema(string(file)))))

	rows, _ := pool.Query(t.Context(), inSchema(`SELECT service, key, entry_offset, event_index, time AT TIME ZONE 'UTC', id, name,
		coalesce(data ->> 'Text', '') FROM goferry_events ORDER BY 1, 2, 3, 4`))
	got, err := pgx.CollectRows(rows, pgx.RowToStructByPos[servicetest.EventRow])
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v\nwant %v", got, err, want)
	}

	// The deepest value that a service stores does not abort a query either.
	servicetest.SeedDeepEvent(t, db)

	var data string
	assert.Must(t, pool.QueryRow(t.Context(), inSchema(`SELECT data::text FROM goferry_events WHERE service = 'deep'`)).Scan(&data))
	assert.Equal(t, json.Valid([]byte(data)), true)
}
