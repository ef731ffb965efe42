package demotest

import (
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/goferry/goferry/examples/internal/demo"
	"github.com/goferry/goferry/examples/internal/ledger"
	"github.com/goferry/goferry/internal/assert"
)

// Upgrade checks that an example continues with the file in a dump. An earlier release wrote it
// with -seed 1 -keys 2 -entries 6.
func Upgrade(t *testing.T, dump string) {
	path := Restore(t, dump)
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

// Restore makes a SQLite file of a dump, and returns its path.
func Restore(t *testing.T, dump string) string {
	t.Helper()
	script, err := os.ReadFile(dump)
	assert.Must(t, err)

	path := filepath.Join(t.TempDir(), "ledger")
	Exec(t, path, "PRAGMA synchronous = OFF;"+string(script))
	return path
}

// Exec runs SQL statements on a file.
func Exec(t *testing.T, path, script string) {
	t.Helper()
	db, err := sql.Open("sqlite", path)
	assert.Must(t, err)
	_, err = db.ExecContext(t.Context(), script)
	assert.Must(t, errors.Join(err, db.Close()))
}

// Body returns the record of an account in a file, as it is stored.
func Body(t *testing.T, path, account string) string {
	t.Helper()
	db, err := sql.Open("sqlite", path)
	assert.Must(t, err)

	var body string
	err = db.QueryRowContext(t.Context(), "SELECT body FROM record WHERE key = ?", account).Scan(&body)
	assert.Must(t, errors.Join(err, db.Close()))
	return body
}

// Receipts are the receipts of entries, by account and ID.
type Receipts = map[string]map[string]ledger.Receipt

// Duplicates checks that an example on the file at path answers each entry of want as a duplicate with that
// receipt, and that its closing check then holds for a file of two accounts with so many entries.
func Duplicates(t *testing.T, build Build, path string, want Receipts, entries int) {
	t.Helper()
	parts, err := build(t.Context(), demo.Options{Store: "sqlite:" + path, Seed: 1})
	assert.Must(t, err)

	var clients sync.WaitGroup
	for account, receipts := range want {
		for id, receipt := range receipts {
			clients.Go(func() {
				outcome, err := parts.Submit(t.Context(), ledger.Entry{ID: id, Account: account, Cents: receipt.Cents + 1})
				if err != nil || outcome.Result != (ledger.Answer{Receipt: receipt, Replay: true}) {
					t.Errorf("entry %s of %s: got %+v, %v, want a duplicate with %+v", id, account, outcome.Result, err, receipt)
				}
			})
		}
	}
	clients.Wait()
	assert.Must(t, errors.Join(parts.Close(t.Context()), parts.End()))

	out, err := example(t, []string{"-store", "sqlite:" + path, "-entries", "0"}).CombinedOutput()
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	wantMatches(t, string(out), verdict("2", strconv.Itoa(entries)))
}
