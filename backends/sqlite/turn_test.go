package sqlite_test

import (
	"path/filepath"
	"testing"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/sqlite"
)

func TestTurns(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "db")
	storetest.Turns(t, open(t, path, sqlite.Config{}).Kind("test"), open(t, path, sqlite.Config{}).Kind("test"))
	if left, err := filepath.Glob(path + "-turn-*"); len(left) > 0 || err != nil {
		t.Errorf("got %v, %v, want no queue left", left, err)
	}
}
