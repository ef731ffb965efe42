package stores_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/cmd/ferryctl/internal/stores"
)

func TestSharedFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "app.db")
	db, err := sqlite.Open(t.Context(), path, sqlite.Config{Shared: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for _, create := range []bool{false, true} {
		store, err := stores.Open(t.Context(), path, create)
		if err == nil {
			_, err = store.Kinds(t.Context())
			err = errors.Join(err, store.Close())
		}
		if err != nil {
			t.Errorf("create %v: %v", create, err)
		}
	}
}
