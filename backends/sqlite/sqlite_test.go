package sqlite_test

import (
	"path/filepath"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/sqlite"
)

var kinds = storetest.Kinds(
	func(db *sqlite.DB) storetest.Views { return durable.New[string](db.Kind("test"), storetest.Show) }, newRows)

type rowStore = durable.RowStore[string, storetest.Log, string, storetest.Entry]

func newRows(db *sqlite.DB) *rowStore {
	return durable.NewRows[string](db.Kind("test"), storetest.Of, storetest.Entry.Ident)
}

func open(t *testing.T, path string, config sqlite.Config) *sqlite.DB {
	t.Helper()
	db, err := sqlite.Open(t.Context(), path, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return db
}

// slow skips a test under -short.
func slow(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow: runs without -short")
	}
}

func newFile(t *testing.T) string { return filepath.Join(t.TempDir(), "store.db") }

func TestStore(t *testing.T) {
	t.Parallel()
	enginetest.Records(t, open(t, newFile(t), sqlite.Config{}).Kind, enginetest.Options{})
}

func TestCancelledCommits(t *testing.T) {
	t.Parallel()
	storetest.Cancelled(t, kinds[0].Of(open(t, newFile(t), sqlite.Config{})), 5000)
}
