package readmodel

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/backends/postgres"
	"github.com/goferry/goferry/internal/assert"
)

func TestAPoolOnAStandbyBooksNothing(t *testing.T) {
	t.Parallel()
	right := newTable(t)
	standby := must(server.Standby())
	defer standby.Close()

	searchPath := right.pool.Config().ConnConfig.RuntimeParams["search_path"]
	stale := must(pgxpool.New(t.Context(), standby.ConnString("postgres")+" search_path="+searchPath))
	defer stale.Close()
	wrong := NewTable(right.records, stale)
	run(t, wrong, "SELECT pg_wal_replay_pause()")

	deposit(t, right, "ann", "x")
	_, err := Write.Provide(wrong).Call(t.Context(), "ann", []Posting{{ID: "x", Cents: 1}})
	assert.ErrorIs(t, err, postgres.ErrStandby)
	assert.Equal(t, stateOf(t, right, "ann").Balance, 1)

	page(t, wrong, "ann", 0, 10) // A statement may be read there.
}
