package sqlite_test

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	driver "modernc.org/sqlite"

	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/backends/sqlite"
)

// rawFile opens the file as any other program would.
func rawFile(t *testing.T, path string) *sql.DB {
	t.Helper()
	db, err := sql.Open("sqlite", path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}

func run(t *testing.T, db *sql.DB, statements string) {
	t.Helper()
	if _, err := db.ExecContext(t.Context(), statements); err != nil {
		t.Fatal(err)
	}
}

func TestConfigIsChecked(t *testing.T) {
	t.Parallel()
	tests := []struct {
		config sqlite.Config
		want   string
	}{
		{sqlite.Config{Durability: -1}, "Config.Durability"},
		{sqlite.Config{Durability: 2}, "Config.Durability"},
		{sqlite.Config{BusyTimeout: -1}, "Config.BusyTimeout"},
		{sqlite.Config{Readers: -1}, "Config.Readers"},
		{sqlite.Config{MaxGroup: -1}, "Config.MaxGroup"},
		{sqlite.Config{LegacyKind: "a/b"}, "Config.LegacyKind"},
	}
	for _, tt := range tests {
		db, err := sqlite.Open(t.Context(), newFile(t), tt.config)
		if db != nil || err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%+v: got %v, want an error with %q", tt.config, err, tt.want)
		}
	}
}

func TestOpenFails(t *testing.T) {
	t.Parallel()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	noFile := newFile(t)
	if err := os.WriteFile(noFile, []byte(strings.Repeat("no database ", 100)), 0o600); err != nil {
		t.Fatal(err)
	}
	foreign := newFile(t)
	run(t, rawFile(t, foreign), "CREATE TABLE theirs (x)")
	numbered := newFile(t)
	run(t, rawFile(t, numbered), "PRAGMA user_version = 1")
	newer := newFile(t)
	open(t, newer, sqlite.Config{}).Close()
	run(t, rawFile(t, newer), "PRAGMA user_version = 99")
	tests := []struct {
		name, path string
		ctx        context.Context
		is         error
		says       string
	}{
		{"no path", "", t.Context(), nil, "the path is empty"},
		{"a folder", t.TempDir(), t.Context(), nil, "unable to open"},
		{"no such folder", filepath.Join(t.TempDir(), "no", "store.db"), t.Context(), nil, "unable to open"},
		{"not a database", noFile, t.Context(), nil, "not a database"},
		{"tables of another program", foreign, t.Context(), sqlite.ErrForeignFile, ""},
		{"the version of another program", numbered, t.Context(), sqlite.ErrForeignFile, ""},
		{"a newer schema", newer, t.Context(), sqlite.ErrNewerSchema, "version 99, not 2"},
		{"an ended context", newFile(t), ended, context.Canceled, ""},
	}
	for _, tt := range tests {
		db, err := sqlite.Open(tt.ctx, tt.path, sqlite.Config{})
		if db != nil || err == nil || tt.is != nil && !errors.Is(err, tt.is) || !strings.Contains(err.Error(), tt.says) {
			t.Errorf("%s: got %v, want %v %s", tt.name, err, tt.is, tt.says)
		}
	}
	var tables int
	if err := rawFile(t, foreign).QueryRow("SELECT count(*) FROM sqlite_schema").Scan(&tables); tables != 1 || err != nil {
		t.Errorf("tables in the foreign file: got %d, %v, want 1", tables, err)
	}
}

// With Config.Existing nothing is made, and nothing in the file of another program is changed.
func TestOpenExisting(t *testing.T) {
	t.Parallel()
	existing := sqlite.Config{Existing: true}
	missing, empty, foreign, ours := newFile(t), newFile(t), newFile(t), newFile(t)
	run(t, rawFile(t, foreign), "CREATE TABLE theirs (x)")
	open(t, ours, sqlite.Config{}).Close()
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	before, err := os.ReadFile(foreign)
	if err != nil {
		t.Fatal(err)
	}
	tests := []struct {
		path string
		is   error
		says string
	}{
		{missing, fs.ErrNotExist, ""},
		{empty, nil, "its schema has version 0, not 2"},
		{foreign, sqlite.ErrForeignFile, ""},
	}
	for _, tt := range tests {
		db, err := sqlite.Open(t.Context(), tt.path, existing)
		if db != nil || err == nil || tt.is != nil && !errors.Is(err, tt.is) || !strings.Contains(err.Error(), tt.says) {
			t.Errorf("got %v, want %v %s", err, tt.is, tt.says)
		}
	}
	if _, err := os.Stat(missing); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the missing file: got %v, want none", err)
	}
	if after, err := os.ReadFile(foreign); err != nil || !bytes.Equal(before, after) {
		t.Errorf("the foreign file has changed: %v", err)
	}
	open(t, ours, existing).Close()
}

// A path may have parts that SQLite would take for parameters, or for the name of a database in
// memory.
func TestPathIsTakenAsItIs(t *testing.T) {
	t.Parallel()
	for _, name := range []string{":memory:", "file:x", "a?mode=memory", "a#b", "a%20b", "a b'\"ü", "x&_synchronous=0"} {
		path := filepath.Join(t.TempDir(), name)
		open(t, path, sqlite.Config{}).Close()
		if _, err := os.Stat(path); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
}

// A connection hook of the program changes a setting that the store needs.
func TestUnsafeConnectionIsRefused(t *testing.T) {
	t.Parallel()
	for pragma, want := range map[string]string{
		"synchronous=OFF":     "synchronous is 0, not 2",
		"synchronous=NORMAL":  "synchronous is 1, not 2",
		"journal_mode=DELETE": "journal_mode is delete, not wal",
		"busy_timeout=1":      "busy_timeout is 1 ms, not 5000",
	} {
		db, err := sqlite.Open(t.Context(), filepath.Join(t.TempDir(), weakened+pragma), sqlite.Config{})
		if db != nil || !errors.Is(err, sqlite.ErrUnsafe) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want ErrUnsafe: %s", pragma, err, want)
		}
	}
}

// weakened is the beginning of some names of files. The rest of such a name is a pragma, which
// weaken runs on the connections to the file.
const weakened = "weakened by "

func weaken(conn driver.ExecQuerierContext, dsn string) error {
	path, _, _ := strings.Cut(dsn, "?")
	path, err := url.PathUnescape(path)
	if err != nil {
		return err
	}
	_, pragma, found := strings.Cut(path, weakened)
	if found {
		_, err = conn.ExecContext(context.Background(), "PRAGMA "+pragma, nil)
	}
	return err
}

func TestReopen(t *testing.T) {
	t.Parallel()
	path := newFile(t)
	db := open(t, path, sqlite.Config{})
	s := kinds[0].Of(db)
	next := storetest.Record{Body: storetest.Log{Entries: []storetest.Entry{{ID: "a", N: 1}}}, Behind: true}
	stored, err := s.Commit(t.Context(), "k", storetest.Record{}, next)
	if err := errors.Join(err, db.Close(), db.Close()); err != nil {
		t.Fatal(err)
	}
	// After the last connection is closed, the log is gone.
	if left, err := filepath.Glob(path + "*"); len(left) != 1 || err != nil {
		t.Errorf("got %v, %v, want the file alone", left, err)
	}
	s = kinds[0].Of(open(t, path, sqlite.Config{Durability: sqlite.Relaxed}))
	got, err := s.Read(t.Context(), "k")
	if err != nil || got.Fence != stored.Fence || !got.Behind || len(got.Body.Entries) != 1 {
		t.Errorf("got %+v, %v, want %+v", got, err, stored)
	}
	for key, err := range s.PendingKeys(t.Context()) {
		if key != "k" || err != nil {
			t.Errorf("pending: got %q, %v, want k", key, err)
		}
	}
	if _, err := s.Project(t.Context(), "k", got); err != nil {
		t.Errorf("project: %v", err)
	}
}

// Another program has the write lock. A write waits for the lock, and is refused when it has waited
// for too long.
func TestBusy(t *testing.T) {
	t.Parallel()
	path := newFile(t)
	impatient := kinds[0].Of(open(t, path, sqlite.Config{BusyTimeout: time.Millisecond}))
	db := open(t, path, sqlite.Config{BusyTimeout: time.Hour})
	patient := kinds[0].Of(db)
	other, err := rawFile(t, path).Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, statement := range []string{"BEGIN IMMEDIATE", "UPDATE deleted SET fence = fence"} {
		if _, err := other.ExecContext(t.Context(), statement); err != nil {
			t.Fatal(err)
		}
	}
	_, err = impatient.Commit(t.Context(), "k", storetest.Record{}, storetest.Record{})
	if className(err) != "refused" {
		t.Errorf("got %v, want it refused", err)
	}
	if record, err := patient.Read(t.Context(), "k"); err != nil || record.Fence != 0 {
		t.Errorf("a read beside a writer: got %v, %v, want nothing", record, err)
	}
	ctx, leave := context.WithCancel(t.Context())
	go func() {
		for db.Stats().Operations == 0 {
			runtime.Gosched()
		}
		leave() // The commit is under way.
	}()
	_, err = patient.Commit(ctx, "k", storetest.Record{}, storetest.Record{})
	if className(err) != "outcome-unknown" {
		t.Errorf("got %v, want it unknown", err)
	}
	waiting := make(chan error)
	go func() {
		_, err := patient.Commit(t.Context(), "later", storetest.Record{}, storetest.Record{})
		waiting <- err
	}()
	if _, err := other.ExecContext(t.Context(), "COMMIT"); err != nil {
		t.Fatal(err)
	}
	if err := <-waiting; err != nil {
		t.Errorf("got %v, want it written when the lock was free", err)
	}
	// The write whose context had ended had begun before, and went on.
	if record, err := patient.Read(t.Context(), "k"); err != nil || record.Fence == 0 {
		t.Errorf("got %v, %v, want the commit of unknown outcome", record, err)
	}
}
