package demotest

import (
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// Upgrade checks that an example continues with the file in a dump. An earlier release wrote it
// with -seed 1 -keys 2 -entries 6.
func Upgrade(t *testing.T, dump string) {
	script, err := os.ReadFile(dump)
	assert.Must(t, err)
	path := filepath.Join(t.TempDir(), "ledger")
	db, err := sql.Open("sqlite", path)
	assert.Must(t, err)
	_, err = db.ExecContext(t.Context(), string(script))
	assert.Must(t, errors.Join(err, db.Close()))
	// No entries, then four new ones, then the old ones again, which are duplicates.
	for _, step := range []struct{ seed, entries, total string }{{"1", "0", "6"}, {"2", "4", "10"}, {"1", "6", "10"}} {
		args := []string{"-store", "sqlite:" + path, "-keys", "2", "-outage", "0", "-seed", step.seed, "-entries", step.entries}
		out, err := example(t, args).CombinedOutput()
		if err != nil {
			t.Fatalf("%v:\n%s", err, out)
		}
		wantMatches(t, string(out), verdict("2", step.total))
	}
}
