package sqlite_test

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends/durable/enginetest"
	"github.com/goferry/goferry/backends/sqlite"
)

const application = "PRAGMA user_version = 7; PRAGMA application_id = 8; CREATE TABLE users AS SELECT 'alice' AS name;"

var shared = sqlite.Config{Shared: true}

// Law TheApplicationsFile.
func TestSharedFile(t *testing.T) {
	t.Parallel()
	path := newFile(t)
	run(t, rawFile(t, path), application)
	enginetest.Records(t, open(t, path, shared).Kind, enginetest.Options{})
	wantValue(t, path, "SELECT printf('%d %d %s', user_version, application_id, name) FROM pragma_user_version, pragma_application_id, users", "7 8 alice")
	run(t, rawFile(t, path), "PRAGMA user_version = 99") // The application migrates.
	open(t, path, sqlite.Config{Shared: true, Existing: true})
}

// Law TheApplicationsFile.
func TestRejectedFileIsUnchanged(t *testing.T) {
	t.Parallel()
	tests := []struct {
		created *sqlite.Config
		setup   string
		config  sqlite.Config
		is      error
		says    string
	}{
		{nil, application, sqlite.Config{}, sqlite.ErrForeignFile, "set Config.Shared"},
		{nil, application, sqlite.Config{Shared: true, Existing: true}, sqlite.ErrForeignFile, "no tables of goferry"},
		{nil, application + "CREATE TABLE Log (x); CREATE INDEX entry_id ON log (x)", shared, sqlite.ErrForeignFile, "table Log, index entry_id: rename"},
		{&shared, "SELECT 1", sqlite.Config{}, sqlite.ErrForeignFile, "set Config.Shared"},
		{&shared, "UPDATE goferry_schema SET version = 99", shared, sqlite.ErrNewerSchema, "version 99"},
		{&shared, "DELETE FROM goferry_schema", shared, nil, "the table goferry_schema"},
		{&sqlite.Config{}, "CREATE TABLE users (name)", shared, nil, "created without Config.Shared"},
	}
	for _, tt := range tests {
		path := newFile(t)
		if tt.created != nil {
			open(t, path, *tt.created).Close()
		}
		raw := rawFile(t, path)
		run(t, raw, tt.setup)
		raw.Close()
		before, _ := os.ReadFile(path)
		if _, err := sqlite.Open(t.Context(), path, tt.config); err == nil || tt.is != nil && !errors.Is(err, tt.is) || !strings.Contains(err.Error(), tt.says) {
			t.Errorf("got %v, want %v with %q", err, tt.is, tt.says)
		}
		if after, err := os.ReadFile(path); err != nil || !bytes.Equal(before, after) {
			t.Errorf("%s: the file has changed: %v", tt.says, err)
		}
	}
}
