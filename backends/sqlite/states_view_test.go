package sqlite_test

import (
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
)

func TestStatesView(t *testing.T) {
	t.Parallel()

	db, reader := withRowsView(t, newFile(t))
	value := func(query string) (text string) {
		assert.Must(t, reader.QueryRow(query).Scan(&text))
		return text
	}

	outboxtest.StatesView{Kind: db.Kind, Query: value}.Test(t)
}

func TestStatesViewUsesTheIndex(t *testing.T) {
	t.Parallel()

	const query = "EXPLAIN QUERY PLAN SELECT * FROM goferry_states WHERE kind = 'notes' AND key = 'k'"
	_, reader := withRowsView(t, newFile(t))

	var plan string
	assert.Must(t, reader.QueryRow(query).Scan(new(int), new(int), new(int), &plan))
	assert.Equal(t, plan, "SEARCH record USING INDEX sqlite_autoindex_record_1 (kind=? AND key=?)")
}
