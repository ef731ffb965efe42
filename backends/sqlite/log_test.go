package sqlite_test

import (
	"testing"

	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/backends/sqlite"
)

// L32, L44, L45, L46, L47, L48, L51, L52 and L53: see storetest.Logs. Its stores
// are kinds of one file, with the same keys and the same views, which never meet: L39.
func TestLogs(t *testing.T) {
	t.Parallel()
	db := open(t, newFile(t), sqlite.Config{Durability: sqlite.Relaxed}) // Nothing here is about syncs.
	enginetest.Logs(t, db.Kind, enginetest.Options{})
}
