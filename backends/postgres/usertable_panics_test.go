package postgres_test

import (
	"log/slog"
	"testing"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func TestTheLogSaysWhereTheMethodOfAFieldHasPanicked(t *testing.T) {
	type row struct{ Mood valueMood }

	db := newDB(t, nil)
	run(t, admin, db.In("CREATE TABLE SCHEMA.diary (k text, id text, mood text, PRIMARY KEY (k, id))"))
	engine := assert.Value(postgres.OpenTable[row](t.Context(), db, "diary", postgres.Table{Name: db.In("SCHEMA.diary"), Key: "k", ID: "id"}))

	itself := func(input string) string { return input }
	step := func(state int, _ string) (int, row, error) { return state, row{Mood: 0}, nil }

	logged := loggedDuring(func() {
		options := outbox.Options{Logger: slog.Default()}
		o := assert.Value(outbox.Open(outbox.New(itself, step, outbox.Config{}), outbox.OnEngine[row](engine), itself, options))
		defer o.Close(t.Context())

		assert.Equal(t, failure.IsBadInput(assert.Err(o.Submit(t.Context(), "a"))), true)
	})

	const place = `.* panic_at=.*usertable_values_types_test.go:\d+`
	assert.Matches(t, logged, "a table refuses inputs"+place, "batch failed"+place)
	assert.NotContains(t, logged, "out of range")
}
