package sqlite_test

import (
	"bytes"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

// Law ErasureInTheDatabasesFiles: while the database is open, no free page, free cell or log frame holds
// an erased value. With many keys SQLite also rebalances pages, which leaves fragments that only the
// documented VACUUM removes.
func TestErasedValuesLeaveTheFiles(t *testing.T) {
	t.Parallel()
	d := goferry.Define("users", func(_, c string) ([]string, error) { return []string{c}, nil }, func(_, e string) string { return e })
	d.Retry = schedule.Recurs(2)
	for keys, after := range map[int]string{2: "SELECT 1", 20: "VACUUM; PRAGMA wal_checkpoint(TRUNCATE)"} {
		ctx, path := t.Context(), newFile(t)
		s, err := goferry.Open(ctx, open(t, path, sqlite.Config{Durability: sqlite.Relaxed}), d)
		assert.Must(t, err)
		defer s.Close(ctx)
		for round, repeats := range []int{1, 2000, 3} { // The large value takes overflow pages.
			for key := range keys {
				_, err := s.Submit(ctx, fmt.Sprint(key), fmt.Sprint(round), strings.Repeat(fmt.Sprintf("user%d@", key), repeats))
				assert.Must(t, err)
			}
		}
		other, err := sql.Open("sqlite", path)
		assert.Must(t, err)
		defer other.Close()

		wantErased := func(key int, err error) {
			_, execErr := other.Exec(after)
			file, fileErr := os.ReadFile(path)
			log, logErr := os.ReadFile(path + "-wal")
			assert.Must(t, errors.Join(err, execErr, fileErr, logErr))
			assert.Equal(t, bytes.Count(append(file, log...), fmt.Appendf(nil, "user%d@", key)), 0)
		}
		wantErased(0, s.Delete(ctx, "0"))
		_, overwriteErr := s.Submit(ctx, "1", "last", "new")
		_, err = s.Trim(ctx, "1", goferry.End)
		wantErased(1, errors.Join(overwriteErr, err))
	}
}
