package sqlite_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

func create(ctx context.Context, db *sqlite.DB, key string) error {
	return assert.Err(db.Kind("test").Commit(ctx, key, 0, durable.StoredRecord{Body: []byte("1")}))
}

func isStored(t *testing.T, path, key string) bool {
	t.Helper()
	return assert.Value(open(t, path, sqlite.Config{}).Kind("test").Read(t.Context(), key)).Fence != 0
}

func TestWritesStopWhenAFileLosesItsName(t *testing.T) {
	t.Parallel()
	tests := map[string]func(path string) error{
		"the file is deleted":  os.Remove,
		"the WAL is deleted":   func(path string) error { return os.Remove(path + "-wal") },
		"the index is deleted": func(path string) error { return os.Remove(path + "-shm") },
		"the directory moves":  func(path string) error { return os.Rename(filepath.Dir(path), filepath.Dir(path)+"-moved") },
		"the file is replaced": func(path string) error {
			return errors.Join(os.WriteFile(path+".new", nil, 0o600), os.Rename(path+".new", path))
		},
	}

	for name, harm := range tests {
		t.Run(name, func(t *testing.T) {
			ctx, path := t.Context(), newFile(t)
			db := open(t, path, sqlite.Config{Durability: sqlite.Relaxed})
			service := assert.Value(goferry.Open(ctx, db, counter))
			defer service.Close(ctx)
			assert.Value(service.Submit(ctx, "k", "before", 1))

			assert.Must(t, harm(path))
			_, err := service.Submit(ctx, "k", "after", 1)

			assert.ErrorIs(t, err, sqlite.ErrStopped)
			assert.ErrorContains(t, err, "was deleted, moved or replaced")
			assert.Equal(t, failure.IsNotWritten(err), true)
			assert.ErrorIs(t, service.Live(), sqlite.ErrStopped)
			assert.ErrorIs(t, service.Health(ctx, time.Hour), sqlite.ErrStopped)
		})
	}
}

// The error says to close the DB and to open the file again. That must keep what only the deleted WAL had.
func TestCloseSavesTheWritesOfADeletedWAL(t *testing.T) {
	t.Parallel()
	path := newFile(t)
	db := open(t, path, sqlite.Config{Durability: sqlite.Relaxed})
	assert.Must(t, create(t.Context(), db, "before"))

	assert.Must(t, os.Remove(path+"-wal"))
	assert.ErrorIs(t, create(t.Context(), db, "after"), sqlite.ErrStopped)
	assert.Must(t, db.Close())

	assert.Equal(t, isStored(t, path, "before"), true)
	assert.Equal(t, isStored(t, path, "after"), false)
}
