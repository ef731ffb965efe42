package sqlite_test

import (
	"testing"

	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/backends/sqlite"
)

// Laws UniqueFences, UniqueIDs, DenseOffsets, MonotonicCheckpoints, DiscoverableBacklog,
// EveryViewTracked, RecordedSkips, SafeTrimming and AtomicDeletion: see storetest.Logs. Its stores
// are kinds of one file, with the same keys and the same views, which never meet (law Isolation).
func TestLogs(t *testing.T) {
	t.Parallel()
	db := open(t, newFile(t), sqlite.Config{Durability: sqlite.Relaxed}) // Nothing here is about syncs.
	enginetest.Logs(t, db.Kind, enginetest.Options{})
}
