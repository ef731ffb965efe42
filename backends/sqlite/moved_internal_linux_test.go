package sqlite

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

// dropConnections closes all pooled connections, as interruptions do. Each later call needs a new one.
func (d *DB) dropConnections() {
	d.readers.SetMaxIdleConns(0)
	d.pool().SetMaxIdleConns(0)
}

func createRecord(t *testing.T, d *DB, key string) error {
	return assert.Err(d.Kind("test").Commit(t.Context(), key, 0, durable.StoredRecord{Body: []byte("1")}))
}

func hasRecord(t *testing.T, d *DB, key string) bool {
	t.Helper()
	record, err := d.Kind("test").Read(t.Context(), key)
	assert.NoError(t, err)
	return record.Fence != 0
}

func TestWritesGoOnAfterAllConnectionsWereReplaced(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)

	db.dropConnections()

	assert.NoError(t, createRecord(t, db, "k"))
}

func TestNewConnectionsTouchNoOtherFile(t *testing.T) {
	t.Parallel()
	db, path := openFile(t)
	assert.Must(t, createRecord(t, db, "k"))
	db.dropConnections()

	// SQLite deletes a WAL that it finds beside an empty file.
	assert.Must(t, os.Rename(path, path+".away"))
	assert.Must(t, os.WriteFile(path, nil, 0o600))
	_, err := db.Kind("test").Read(t.Context(), "k")
	assert.ErrorIs(t, err, errMoved)
	assert.Equal(t, failure.IsPermanent(err), false)
	assert.ErrorIs(t, createRecord(t, db, "later"), ErrStopped)

	assert.Must(t, os.Rename(path+".away", path))
	assert.Equal(t, hasRecord(t, db, "k"), true)
}

func TestASwitchedLinkChangesNothing(t *testing.T) {
	t.Parallel()
	tests := map[string]struct{ path, first, second string }{
		"to a directory":         {"link/shop.db", "1", "2"},
		"to a file that is new":  {"link", "1/shop.db", "2/shop.db"},
		"through a further link": {"link", "inner/../shop.db", "2/shop.db"},
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			link := filepath.Join(dir, "link")
			assert.Must(t, os.MkdirAll(filepath.Join(dir, "1/inner"), 0o700))
			assert.Must(t, os.Mkdir(filepath.Join(dir, "2"), 0o700))
			assert.Must(t, os.Symlink("1/inner", filepath.Join(dir, "inner")))
			assert.Must(t, os.Symlink(test.first, link))

			db := assert.Value(Open(t.Context(), filepath.Join(dir, test.path), Config{Durability: Relaxed}))
			defer db.Close()
			assert.Must(t, createRecord(t, db, "before"))

			assert.Must(t, os.Remove(link))
			assert.Must(t, os.Symlink(test.second, link))
			db.dropConnections()

			assert.Equal(t, hasRecord(t, db, "before"), true)
			assert.NoError(t, createRecord(t, db, "after"))
			assert.NoError(t, assert.Err(os.Stat(filepath.Join(dir, "1/shop.db"))))
			assert.Equal(t, len(assert.Value(os.ReadDir(filepath.Join(dir, "2")))), 0)
		})
	}
}

// The check must not call os.Stat on files that are in place: see heldFile.certainlyHasName. That takes two allocations, and
// statx one. The test is not parallel, because it counts those of the whole process.
func TestTheCheckOfTheFilesAsksForNoTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db, path := openFile(t)
		if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO, new(unix.Statx_t)); err != nil {
			t.Skip("no statx:", err)
		}

		allocations := testing.AllocsPerRun(100, func() { assert.Must(t, db.held.check()) })

		if files := len(db.held.files); allocations > float64(files) {
			t.Errorf("got %v allocations, want one for each of %d files", allocations, files)
		}
	})
}
