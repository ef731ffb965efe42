package sqlite_test

import (
	"database/sql"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/servicetest"
)

func TestEventsView(t *testing.T) {
	t.Parallel()

	path := newFile(t)
	db := open(t, path, sqlite.Config{})
	want := servicetest.SeedEvents(t, db, "\x00")
	servicetest.SeedDeepEvent(t, db)

	reader, err := sql.Open("sqlite", "file:"+path+"?mode=ro")
	assert.Must(t, err)
	defer reader.Close()
	reader.SetMaxOpenConns(1) // The view belongs to its connection.

	file, err := os.ReadFile("events.sql")
	assert.Must(t, err)
	assert.Must(t, assert.Err(reader.Exec(string(file))))

	rows, err := reader.Query(`SELECT service, key, entry_offset, event_index, time, id, name, coalesce(data ->> 'Text', '')
		FROM goferry_events WHERE name IS NOT NULL ORDER BY 1, 2, 3, 4`)
	assert.Must(t, err)

	var got []servicetest.EventRow
	for rows.Next() {
		var row servicetest.EventRow
		var at string
		assert.Must(t, rows.Scan(&row.Service, &row.Key, &row.Offset, &row.Index, &at, &row.ID, &row.Name, &row.Text))

		row.Time, err = time.Parse(time.RFC3339, at)
		assert.Must(t, err)

		got = append(got, row)
	}

	if rows.Err() != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, %v\nwant %v", got, rows.Err(), want)
	}

	var tooDeep string
	assert.Must(t, reader.QueryRow(`SELECT group_concat(service) FROM goferry_events WHERE data IS NULL`).Scan(&tooDeep))
	assert.Equal(t, tooDeep, "deep")
}
