package sqlite_test

import (
	"bytes"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/servicetest"
)

// dumpOf returns what the shell's .dump has printed for the file of a release. The fixture adds two pragmas to that.
func dumpOf(t *testing.T, release string) string {
	t.Helper()

	fixture, err := os.ReadFile("testdata/" + release + ".sql")
	assert.Must(t, err)

	return regexp.MustCompile(`(?m)^PRAGMA .*$`).ReplaceAllString(string(fixture), "")
}

// loaded runs script in a new file.
func loaded(t *testing.T, script string) (path string) {
	t.Helper()

	path = newFile(t)
	db := rawFile(t, path)
	run(t, db, "BEGIN;"+script+"; COMMIT")
	assert.Must(t, db.Close())

	return path
}

// wantRefused checks that Open fails with an error that has the class and the text, and does not change the file.
func wantRefused(t *testing.T, path string, config sqlite.Config, class error, text string) {
	t.Helper()

	before, err := os.ReadFile(path)
	assert.Must(t, err)

	_, err = sqlite.Open(t.Context(), path, config)
	if err == nil || class != nil && !errors.Is(err, class) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %v with %q", err, class, text)
	}

	after, err := os.ReadFile(path)
	if err != nil || !bytes.Equal(before, after) {
		t.Errorf("%s: the file has changed: %v", text, err)
	}
}

const (
	marks       = "SELECT application_id || ' ' || user_version FROM pragma_application_id, pragma_user_version"
	currentMark = "1735353970 2"
)

// These releases have the three schemas that have existed.
func TestRestoredDumps_OfEverySchemaOpen(t *testing.T) {
	t.Parallel()

	for _, release := range []string{"38d6b10", "b655c3e", "c609059"} {
		path := loaded(t, dumpOf(t, release))

		storetest.FixtureRecords(t, open(t, path, sqlite.Config{}).Kind(sqlite.DefaultKind), release)
		wantValue(t, path, marks, currentMark)
	}
}

// The file also has tables of its own, and has passed through an editor that changes line endings.
func TestRestoredDumps_ARestoredServiceResumes(t *testing.T) {
	t.Parallel()

	dump := strings.ReplaceAll(dumpOf(t, "9764680b"), "\n", "\r\n")
	path := loaded(t, dump+"CREATE TABLE mine (n); CREATE INDEX by_id ON entry (id); ANALYZE")

	wantRefused(t, path, shared, nil, "created without Config.Shared")

	assert.Must(t, open(t, path, sqlite.Config{Existing: true}).Close())
	wantValue(t, path, marks, "0 0")

	servicetest.Resume9764680b(t, open(t, path, sqlite.Config{}))
	wantValue(t, path, marks, currentMark)
}

// A shared file has its version in a table, and its pragmas stay the application's.
func TestRestoredDumps_ARestoredSharedFileStaysShared(t *testing.T) {
	t.Parallel()

	path := loaded(t, dumpOf(t, "c609059")+"CREATE TABLE goferry_schema (version INTEGER NOT NULL) STRICT; INSERT INTO goferry_schema VALUES (2)")
	wantRefused(t, path, sqlite.Config{}, sqlite.ErrForeignFile, "set Config.Shared")

	storetest.FixtureRecords(t, open(t, path, shared).Kind(sqlite.DefaultKind), "c609059")
	wantValue(t, path, marks, "0 0")
}

func TestRestoredDumps_MustBeComplete(t *testing.T) {
	t.Parallel()

	tests := []struct {
		change string
		class  error
		text   string
	}{
		{"DROP TRIGGER log_deleted; DROP INDEX entry_id", sqlite.ErrUnsafe, "not its index entry_id, trigger log_deleted: restore"},
		{"DROP TABLE mark_stall", sqlite.ErrForeignFile, "set Config.Shared"},
		{"ALTER TABLE log ADD later TEXT", sqlite.ErrForeignFile, "set Config.Shared"},
		{"PRAGMA user_version = 7", sqlite.ErrForeignFile, "set Config.Shared"},
		{"PRAGMA application_id = 8", sqlite.ErrForeignFile, "set Config.Shared"},
	}

	for _, tt := range tests {
		wantRefused(t, loaded(t, dumpOf(t, "c609059")+tt.change), sqlite.Config{}, tt.class, tt.text)
	}
}

// In SQLite, most unique indexes are lost only if their table is copied.
func TestUniqueIndexes_Missing(t *testing.T) {
	t.Parallel()

	const drop = "DROP INDEX entry_id;"

	tests := map[string]string{
		drop: "entry (log, id)",
		drop + "CREATE INDEX entry_id ON entry (log, id)":                        "entry (log, id)",
		drop + "CREATE UNIQUE INDEX entry_id ON entry (log, id) WHERE pos > 0":   "entry (log, id)",
		drop + "CREATE UNIQUE INDEX entry_id ON entry (log, id, length(body))":   "entry (log, id)",
		"DROP TABLE mark_stall; CREATE TABLE mark_stall (log, view, pos, cause)": "mark_stall (log, view)",
	}

	for change, index := range tests {
		wantRefused(t, fixture(t, "c609059", change), sqlite.Config{}, sqlite.ErrUnsafe, "no unique index on "+index+", so")
	}

	// An old file is refused before it is migrated.
	wantRefused(t, fixture(t, "b655c3e", drop), sqlite.Config{}, sqlite.ErrUnsafe, "no unique index on entry (log, id), so")

	// A later version may do without the index.
	_, err := sqlite.Open(t.Context(), fixture(t, "c609059", drop+"PRAGMA user_version = 99"), sqlite.Config{})
	assert.ErrorIs(t, err, sqlite.ErrNewerSchema)

	open(t, fixture(t, "c609059", drop+"CREATE UNIQUE INDEX entry_id ON entry (ID, log); CREATE INDEX mine ON entry (id)"), sqlite.Config{})
}
