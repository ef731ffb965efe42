package owntable

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/goferry/goferry/outbox"
)

func TestKitOnTheSharedStatement(t *testing.T) { testKit(t, openShared) }

// openShared returns a table on which even a lone commit takes the shared statement, so that the kit checks that one.
func openShared(t *testing.T, config *pgxpool.Config) outbox.Table[Line] {
	table := openTable(t, config)
	shared := Share(table)
	shared.callers.Add(1)
	t.Cleanup(shared.Close)
	return outbox.Atomic(table, shared.Commit)
}
