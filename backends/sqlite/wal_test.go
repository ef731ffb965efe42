package sqlite_test

import (
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/testenv/mishap"
)

// commitMiB adds a record of 1 MiB under the key n.
func commitMiB(t *testing.T, db *sqlite.DB, n int) error {
	_, err := db.Kind("test").Commit(t.Context(), fmt.Sprint(n), 0, durable.StoredRecord{Body: make([]byte, 1<<20)})
	return err
}

// The log has space but its index has none: the -shm file first grows at about 16 MiB of log.
func TestDiskFullWhileTheIndexGrows(t *testing.T) {
	t.Parallel()
	slow(t)
	disk, err := mishap.DiskFor(t, t.TempDir())
	if err != nil {
		t.Skip(err)
	}
	path := filepath.Join(disk.Dir, "file")
	db := open(t, path, sqlite.Config{})
	log, err := os.OpenFile(path+"-wal", os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = log.Write(make([]byte, 20<<20))
	if err := errors.Join(err, log.Sync(), log.Close(), disk.Fill()); err != nil {
		t.Fatal(err)
	}
	acked := 0
	for ; acked < 20; acked++ {
		if err = commitMiB(t, db, acked); err != nil {
			break
		}
	}
	for _, err := range []error{err, commitMiB(t, db, acked)} {
		if err == nil || !strings.Contains(err.Error(), "4874") || failure.IsPermanent(err) {
			t.Fatalf("got %v, want a transient SQLITE_IOERR_SHMSIZE", err)
		}
	}
	if err := errors.Join(disk.Free(), commitMiB(t, db, acked), db.Close()); err != nil {
		t.Fatalf("after space was freed: %v", err)
	}
	keys, _, err := open(t, path, sqlite.Config{}).Kind("test").List(t.Context(), durable.AllKeys, "")
	if len(keys) != acked+1 || err != nil {
		t.Errorf("got %d records, %v, want %d", len(keys), err, acked+1)
	}
}

func TestLogShrinksAfterALongReader(t *testing.T) {
	t.Parallel()
	slow(t)
	path, n := newFile(t), 0
	db := open(t, path, sqlite.Config{Durability: sqlite.Relaxed})
	logMiBAfter := func(commits int) int64 {
		for end := n + commits; n < end; n++ {
			if err := commitMiB(t, db, n); err != nil {
				t.Fatal(err)
			}
		}
		info, err := os.Stat(path + "-wal")
		if err != nil {
			t.Fatal(err)
		}
		return info.Size() >> 20
	}
	other, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	reader, err := other.QueryContext(t.Context(), "SELECT name FROM sqlite_schema")
	if err != nil || !reader.Next() {
		t.Fatalf("got no row: %v", err)
	}
	during := logMiBAfter(56)
	reader.Close()
	if after := logMiBAfter(2); during < 56 || after > 48 {
		t.Errorf("the log has %d MiB during the read and %d MiB after it, want at least 56 and at most 48", during, after)
	}
}
