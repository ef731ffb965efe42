package ctl_test

import (
	"bytes"
	"database/sql"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestOlderFilesAreNotMigrated(t *testing.T) {
	t.Parallel()
	for release, readable := range map[string]bool{"38d6b10": false, "b655c3e": true} {
		path := filepath.Join(t.TempDir(), "old.db")
		db, err := sql.Open("sqlite", path+"?_pragma=journal_mode(wal)&_pragma=synchronous(off)")
		if err != nil {
			t.Fatal(err)
		}
		_, err = db.Exec(string(readFile(t, "../../../backends/sqlite/testdata/"+release+".sql")))
		if err := errors.Join(err, db.Close()); err != nil {
			t.Fatal(err)
		}
		before := readFile(t, path)
		for _, args := range [][]string{{"status", path}, {"pending", path}, {"copy", path, path + ".copy"}} {
			out, err := exec.Command("ferryctl", args...).CombinedOutput()
			if (err == nil) != readable || !readable && !bytes.Contains(out, []byte("to migrate it")) {
				t.Errorf("%s on a file of %s: got %s, %v", args[0], release, out, err)
			}
		}
		if !bytes.Equal(readFile(t, path), before) {
			t.Errorf("the file of %s has changed", release)
		}
	}
}

func readFile(t *testing.T, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}
