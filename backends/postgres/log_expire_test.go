package postgres_test

import (
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/internal/assert"
)

// Law RetentionByAge: forgetting an ID does not lock the log, so it must never trim, as it would in
// a log that has been replaced since the entry was read.
func TestForgettingLocksNoLog(t *testing.T) {
	t.Parallel()
	ctx, db, body := t.Context(), newDB(t, nil), []byte("body")
	e := db.Kind("kind").(durable.Expirer)
	_, _, err := e.CommitLog(ctx, "k", 0, body, []durable.StoredEntry{{ID: "0", Body: body}, {Pos: 1, ID: "1", Body: body}})
	assert.Must(t, err)
	trimmed := []durable.StoredEntry{{ID: "0", Trimmed: true}}
	assert.ErrorIs(t, assert.Err(e.ExpireLog(ctx, "k", trimmed)), backends.ErrConflict)
	_, _, err = e.TrimLog(ctx, "k", 1)
	assert.Must(t, err)
	defer inOpenTx(t, db.In("SELECT FROM SCHEMA.log FOR UPDATE"))()
	assert.NoError(t, assert.Err(e.ExpireLog(ctx, "k", trimmed)))
	assert.Equal(t, len(assert.Value(e.Identities(ctx, "k", 0, 2))), 1)
}
