package sqlite

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	sqlite3 "modernc.org/sqlite"
	codes "modernc.org/sqlite/lib"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/backends/durable/group"
	"github.com/goferry/goferry/backends/internal/storetest"
	"github.com/goferry/goferry/failure"
)

func openFile(t *testing.T) (*DB, string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "store.db")
	db, err := Open(t.Context(), path, Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db, path
}

// pool returns the pool of the writing connection, once the session has released that.
func (d *DB) pool() *sql.DB {
	d.writeLock <- struct{}{}
	defer func() { <-d.writeLock }()
	d.releaseSessionLocked()
	return d.writer
}

func newLog(db *DB) *durable.Store[string, string, string] {
	return durable.New[string](db.Kind("test"), func(body string) string { return body })
}

// put returns a commit of a new record, as the writing goroutine gets it.
func put(key, body string) write {
	return func(tx *tx) error {
		var fence int64
		var behind bool
		return tx.scanRow(insertRecord, []any{"test", key, true, nowMillis(), []byte(body), 0}, &fence, &behind)
	}
}

// limit makes every statement fail that has a value longer than length.
func limit(t *testing.T, db *DB, length int) {
	t.Helper()
	conn, err := db.pool().Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := sqlite3.Limit(conn, codes.SQLITE_LIMIT_LENGTH, length); err != nil {
		t.Fatal(err)
	}
}

// A group has a conflict and two statements that fail. The other writes are done, and each write
// has its own error.
func TestNeighbours(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	limit(t, db, 10_000)
	large := strings.Repeat("x", 20_000)
	// The first part of it is undone, so the key is free for the next one.
	half := func(tx *tx) error { return errors.Join(put("d", `"5"`)(tx), put("largest", large)(tx)) }
	group := []write{put("a", `"1"`), put("large", large), put("b", `"2"`), put("a", `"3"`), put("larger", large), put("c", `"4"`), half, put("d", `"6"`)}
	errs := db.commit(t.Context(), group)
	want := []error{nil, backends.ErrRefused, nil, backends.ErrConflict, backends.ErrRefused, nil, backends.ErrRefused, nil}
	for i, err := range errs {
		if got := classify(err); (got == nil) != (want[i] == nil) || got != nil && !errors.Is(got, want[i]) {
			t.Errorf("write %d: got %v, want %v", i, err, want[i])
		}
	}
	var held []string
	for key := range newLog(db).Keys(t.Context()) {
		record, err := newLog(db).Read(t.Context(), key)
		held = append(held, fmt.Sprint(key, record.Body, err))
	}
	if want := []string{"a1<nil>", "b2<nil>", "c4<nil>", "d6<nil>"}; !slices.Equal(held, want) {
		t.Errorf("records: got %v, want %v", held, want)
	}
	if got := db.Stats(); got.Operations != 8 || got.Transactions != 4 {
		t.Errorf("got %+v, want 8 operations, and a transaction for each run of them between failures", got)
	}
}

// The next page of a listing begins behind the last key of a page, also if the keys there differ only
// in a NUL at their ends.
func TestPagesMissNoKey(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	var want []string
	for n := range pageSize {
		want = append(want, fmt.Sprintf("%03d", n))
	}
	last := want[pageSize-1]
	want = append(want, last+"\x00", last+"\x00\x00", last+"\x00\x01", last+"\x01")
	var group []write
	for _, key := range want {
		group = append(group, put(key, `""`), func(tx *tx) error {
			return tx.execFenced(insertLog, "test", key, 1, []byte{}, 0)
		})
	}
	if err := errors.Join(db.commit(t.Context(), group)...); err != nil {
		t.Fatal(err)
	}
	e := db.Kind("test").(engine)
	listings := map[string]func(from string) ([]string, string, error){
		"all":    func(from string) ([]string, string, error) { return e.List(t.Context(), durable.AllKeys, from) },
		"behind": func(from string) ([]string, string, error) { return e.List(t.Context(), durable.PendingKeys, from) },
		"logs":   func(from string) ([]string, string, error) { return e.ListLogs(t.Context(), from) },
	}
	for name, list := range listings {
		got, next, err := list("")
		if len(got) != pageSize || next == "" {
			t.Errorf("%s: got a page of %d keys and the next from %q, want %d", name, len(got), next, pageSize)
		}
		rest, end, restErr := list(next)
		if got = append(got, rest...); !slices.Equal(got, want) || end != "" || err != nil || restErr != nil {
			t.Errorf("%s: got %q, %v, %v, want each key once", name, got, err, restErr)
		}
	}
}

// A row that the view has stays as it is, whatever number of rows share a statement.
func TestRowsAreNotReplaced(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	e := db.Kind("test").(engine)
	rows := func(n int, body string) (rows []durable.StoredRow) {
		for i := range n {
			rows = append(rows, durable.StoredRow{ID: fmt.Sprint(i), Body: []byte(body)})
		}
		return rows
	}
	const first, all = 64 + 8 + 1, 64 + 2*8 + 2
	err := errors.Join(e.Put(t.Context(), "k", rows(first, "old")), e.Put(t.Context(), "k", rows(all, "new")))
	got, readErr := e.Rows(t.Context(), "k")
	if len(got) != all || err != nil || readErr != nil {
		t.Fatalf("got %d rows, %v, %v, want %d", len(got), err, readErr, all)
	}
	for i, row := range got {
		if want := map[bool]string{true: "old", false: "new"}[i < first]; row.ID != fmt.Sprint(i) || string(row.Body) != want {
			t.Errorf("row %d: got %s %s, want the %s one", i, row.ID, row.Body, want)
		}
	}
}

// A write that is too large for SQLite is refused for good, before it gets into a transaction with
// others. One that is just small enough is stored.
func TestTooLarge(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	if db.maxRow != 1_000_000_000 {
		t.Errorf("got rows of up to %d bytes, want those of SQLite", db.maxRow)
	}
	limit(t, db, 10_000)
	db.maxRow = 10_000
	e := db.Kind("test")
	room := 10_000 - rowOverhead - len("test") - len("k")
	fits, larger := make([]byte, room), make([]byte, room+1)
	commit := func(key string, body []byte) error {
		_, err := e.Commit(t.Context(), key, 0, durable.StoredRecord{Body: body})
		return err
	}
	commitLog := func(key string, state []byte, entry durable.StoredEntry) error {
		_, _, err := e.CommitLog(t.Context(), key, 0, state, []durable.StoredEntry{entry})
		return err
	}
	tests := []struct {
		name  string
		write func(part []byte) error
	}{
		{"a body", func(part []byte) error { return commit("k", part) }},
		{"a view", func(part []byte) error {
			record, err := e.Read(t.Context(), "k")
			return errors.Join(err, e.Settle(t.Context(), "k", record.Fence, part, nil))
		}},
		{"a row", func(part []byte) error { return e.Put(t.Context(), "k", []durable.StoredRow{{Body: part}}) }},
		{"an identity", func(part []byte) error {
			return e.Put(t.Context(), "k", []durable.StoredRow{{ID: string(part), Body: []byte{}}})
		}},
		{"a key", func(part []byte) error { return commit("k"+string(part), []byte{}) }},
		{"a state", func(part []byte) error { return commitLog("s", part, durable.StoredEntry{Body: []byte{}}) }},
		{"an entry", func(part []byte) error { return commitLog("e", []byte{}, durable.StoredEntry{Body: part}) }},
	}
	for _, tt := range tests {
		before := db.Stats()
		if err := tt.write(larger); !errors.Is(err, backends.ErrRefused) || !errors.Is(err, backends.ErrTooLarge) || !failure.IsPermanent(err) {
			t.Errorf("%s: got %v, want it refused for good", tt.name, err)
		}
		if got := db.Stats(); got != before {
			t.Errorf("%s: got %+v, want it refused before any transaction: %+v", tt.name, got, before)
		}
		if err := tt.write(fits); err != nil {
			t.Errorf("%s that fits: %v", tt.name, err)
		}
	}
}

func TestClasses(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	fails := func(db *sql.DB, statement string) error {
		_, err := db.Exec(statement)
		return err
	}
	tests := []struct {
		cause     error
		class     error
		permanent bool
	}{
		{errConflict, backends.ErrConflict, false},
		{group.ErrClosed, backends.ErrRefused, true},
		{fmt.Errorf("%w: %w", ErrStopped, io.ErrShortWrite), backends.ErrRefused, true},
		{fails(db.pool(), "SELECT zeroblob(2000000000)"), backends.ErrRefused, true},
		{fails(db.readers, "DELETE FROM record"), backends.ErrRefused, false},
		{fails(db.pool(), "PRAGMA max_page_count = 1; CREATE TABLE more (x)"), backends.ErrRefused, false},
		{fails(db.pool(), "SELECT nothing"), backends.ErrUnknown, false},
		{&commitError{fails(db.readers, "DELETE FROM record")}, backends.ErrUnknown, false},
		{context.Canceled, backends.ErrUnknown, false},
	}
	for _, tt := range tests {
		if err := classify(tt.cause); !errors.Is(err, tt.class) || failure.IsPermanent(err) != tt.permanent {
			t.Errorf("%v: got %v, permanent: %v, want %v, permanent: %v", tt.cause, err, failure.IsPermanent(err), tt.class, tt.permanent)
		}
	}
}

// Only codes of which SQLite promises that nothing was written are refusals. An error of the disk, or
// an interrupted statement, promises nothing.
func TestRefusals(t *testing.T) {
	t.Parallel()
	refusals := []int{codes.SQLITE_BUSY, codes.SQLITE_LOCKED, codes.SQLITE_READONLY, codes.SQLITE_FULL, codes.SQLITE_TOOBIG}
	for code := range 0xff {
		if got, want := writesNothing(code), slices.Contains(refusals, code); got != want {
			t.Errorf("code %d (%s): refused is %v, want %v", code, sqlite3.ErrorCodeString[code], got, want)
		}
	}
}

// The file may not have more pages, so a statement fails, before the COMMIT. The write is refused,
// and the store can still write what fits.
func TestFullFile(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	s := newLog(db)
	if _, err := db.pool().Exec("PRAGMA max_page_count = 30"); err != nil {
		t.Fatal(err)
	}
	var err error
	n := 0
	for ; err == nil && n < 1000; n++ {
		_, err = s.Commit(t.Context(), fmt.Sprint(n), backends.Record[string]{}, backends.Record[string]{Body: strings.Repeat("x", 2000)})
	}
	if !errors.Is(err, backends.ErrRefused) || resultCode(err) != codes.SQLITE_FULL {
		t.Fatalf("after %d commits: got %v, want it refused", n, err)
	}
	if record, err := s.Read(t.Context(), fmt.Sprint(n-1)); record.Fence != 0 || err != nil {
		t.Errorf("got %v, %v, want the refused record absent", record.Fence, err)
	}
	for key := range s.Keys(t.Context()) {
		record, err := s.Read(t.Context(), key)
		if err == nil {
			err = s.Delete(t.Context(), key, record)
		}
		if err != nil {
			t.Errorf("delete: got %v, want the store to go on", err)
		}
	}
	if _, err := s.Commit(t.Context(), "again", backends.Record[string]{}, backends.Record[string]{Body: strings.Repeat("x", 2000)}); err != nil {
		t.Errorf("commit into the room that is free: %v", err)
	}
}

// Transactions take the write lock when they begin, so a second BEGIN fails. Without that it would
// succeed, and a write after it would fail at once with code 517, whatever the busy timeout is. The
// second part of the test shows this.
func TestTransactionsBeginImmediate(t *testing.T) {
	t.Parallel()
	db, path := openFile(t)
	connector, err := newConnector(path, Config{BusyTimeout: time.Millisecond}, tempInFiles, false)
	if err != nil {
		t.Fatal(err)
	}
	rival := sql.OpenDB(connector)
	defer rival.Close()
	held, err := db.pool().Begin()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := rival.Begin(); !isBusy(err) {
		t.Errorf("a second BEGIN: got %v, want it busy", err)
	}
	if err := held.Rollback(); err != nil {
		t.Fatal(err)
	}

	conn, err := rival.Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	run := func(statement string) error {
		_, err := conn.ExecContext(t.Context(), statement)
		return err
	}
	if err := errors.Join(run("BEGIN DEFERRED"), conn.QueryRowContext(t.Context(), "SELECT count(*) FROM record").Scan(new(int))); err != nil {
		t.Fatal(err)
	}
	if errs := db.commit(t.Context(), []write{put("k", "1")}); errs[0] != nil {
		t.Fatal(errs[0])
	}
	late, ok := errors.AsType[*sqlite3.Error](run("UPDATE deleted SET fence = fence"))
	if !ok || late.Code() != codes.SQLITE_BUSY_SNAPSHOT || !errors.Is(classOf(late), backends.ErrRefused) {
		t.Errorf("a deferred write: got %v, want code 517, refused", late)
	}
	if err := run("ROLLBACK"); err != nil {
		t.Error(err)
	}
}

func TestMigrations(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	if errs := db.commit(t.Context(), []write{put("k", `"kept"`)}); errs[0] != nil {
		t.Fatal(errs[0])
	}
	ctx := t.Context()
	next := append(slices.Clone(migrations), "ALTER TABLE record ADD COLUMN extra TEXT", "UPDATE record SET extra = key")
	broken := append(slices.Clone(next), "CREATE TABLE half (x); INSERT INTO nowhere VALUES (1)")
	if err := migrate(ctx, db.pool(), broken, Config{}); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("migration to version %d", len(broken))) {
		t.Errorf("got %v, want the migration that failed", err)
	}
	if version, err := schemaVersion(ctx, db.pool(), false); version != len(migrations) || err != nil {
		t.Errorf("after a failed migration: got version %d, %v, want %d", version, err, len(migrations))
	}
	for range 2 {
		if err := migrate(ctx, db.pool(), next, Config{}); err != nil {
			t.Fatal(err)
		}
	}
	var extra string
	if err := db.pool().QueryRow("SELECT extra FROM record").Scan(&extra); extra != "k" || err != nil {
		t.Errorf("got %q, %v, want k", extra, err)
	}
	if record, err := newLog(db).Read(ctx, "k"); record.Body != "kept" || err != nil {
		t.Errorf("got %+v, %v, want it kept", record, err)
	}
	if err := migrate(ctx, db.pool(), migrations, Config{}); !errors.Is(err, ErrNewerSchema) {
		t.Errorf("got %v, want ErrNewerSchema", err)
	}
}

func TestVersionNumber(t *testing.T) {
	t.Parallel()
	tests := []struct {
		version string
		safe    bool
	}{
		{"3.51.2", false}, {"3.51.3", true}, {"3.51.10", true}, {"3.9.0", false}, {"3.54.1", true}, {"4.0.0", true}, {"", false}, {"new", false},
	}
	for _, tt := range tests {
		if got := versionNumber(tt.version) >= minVersion; got != tt.safe {
			t.Errorf("%q is safe: got %v, want %v", tt.version, got, tt.safe)
		}
	}
}

// Law BoundedWork: a sweeper lists all the time, in a file that may hold millions of records, and a
// log may have as many entries.
func TestLookupsUseTheIndex(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	tests := []struct {
		stmt statement
		args []any
		want string
	}{
		{selectBehind, []any{"test", "", pageSize}, "SEARCH record USING COVERING INDEX record_behind (kind=? AND key>?)"},
		{selectParked, []any{"test", "", pageSize}, "SEARCH record USING INDEX record_parked (kind=? AND key>?)"},
		{selectLag, []any{"test"}, "SEARCH record USING INDEX record_parked (kind=?)"},
		{selectLagOf, []any{"test", "view", 1}, "SEARCH mark USING INDEX mark_parked (view=?)"},
		{selectParkedView, []any{"test", "view", 0, pageSize}, "SEARCH mark USING INDEX mark_parked (view=? AND log>?); "},
		{selectKeys, []any{"test", "", pageSize}, "SEARCH record USING COVERING INDEX sqlite_autoindex_record_1 (kind=? AND key>?)"},
		{selectRecord, []any{"test", "k"}, "SEARCH record USING INDEX sqlite_autoindex_record_1 (kind=? AND key=?)"},
		{selectPresent, append([]any{"test", "k"}, slices.Repeat([]any{"a"}, idsPerLookup)...), "SEARCH row USING COVERING INDEX sqlite_autoindex_row_1 (kind=? AND key=? AND id=?)"},
		{selectRowsByID, append([]any{"test", "k"}, slices.Repeat([]any{"a"}, rowsPerLookup)...), "SEARCH row USING INDEX sqlite_autoindex_row_1 (kind=? AND key=? AND id=?)"},
		{selectLog, []any{"test", "k", "a", false}, "SEARCH entry USING INDEX entry_id (log=? AND id=?) LEFT-JOIN"},
		{selectLog, []any{"test", "k", "a", false}, "SEARCH mark USING PRIMARY KEY (log=?) LEFT-JOIN"},
		{selectLog, []any{"test", "k", "a", false}, "SEARCH log USING INDEX sqlite_autoindex_log_1 (kind=? AND key=?)"},
		{selectHead, []any{"test", "k"}, "SEARCH log USING INDEX sqlite_autoindex_log_1 (kind=? AND key=?); SEARCH mark USING PRIMARY KEY (log=?) LEFT-JOIN; SEARCH v USING INTEGER PRIMARY KEY (rowid=?) LEFT-JOIN"},
		{selectFound, append([]any{1, 2}, slices.Repeat([]any{"a"}, idsPerLookup)...), "SEARCH entry USING INDEX entry_id (log=? AND id=? AND pos<?)"},
		{selectEntries, []any{"test", "k", 1, 2, pageSize}, "SEARCH entry USING PRIMARY KEY (log=? AND pos>? AND pos<?)"},
		{selectPrefixes, []any{"test", "k", 1, 2, pageSize}, "SEARCH entry USING PRIMARY KEY (log=? AND pos>? AND pos<?)"},
		{selectBehindView, []any{"test", "view", 0, pageSize}, "SEARCH mark USING COVERING INDEX mark_behind (view=? AND log>?); "},
		{updateLog, []any{1, 1, "", 1}, "SEARCH log USING INTEGER PRIMARY KEY (rowid=?)"},
		{selectHasID, []any{1, "a"}, "SEARCH entry USING COVERING INDEX entry_id (log=? AND id=?"},
		{markBehind, []any{1, 2, 3}, "SEARCH mark USING PRIMARY KEY (log=?)"},
		{moveMark, []any{1, "test", "k", "view", 1, 1}, "SEARCH mark USING PRIMARY KEY (log=? AND view=?)"},
		{makeSomeMarks, []any{1, 1, 1}, "SEARCH log USING INDEX sqlite_autoindex_log_1 (kind=? AND key>?)"},
		{deleteSomeMarks, []any{1, 1}, "SEARCH mark USING PRIMARY KEY (log=? AND view=?)"},
		{countSkipped, []any{1, 2}, "SEARCH left_out USING PRIMARY KEY (log=? AND view=?)"},
		{selectSkipped, []any{"test", "k", "view"}, "SEARCH left_out USING PRIMARY KEY (log=? AND view=?)"},
		{selectLogKeys, []any{"test", "", pageSize}, "SEARCH log USING COVERING INDEX sqlite_autoindex_log_1 (kind=? AND key>?)"},
		{selectSummaries, []any{"test", "", pageSize}, "SEARCH log USING INDEX sqlite_autoindex_log_1 (kind=? AND key>?); SEARCH oldest USING PRIMARY KEY (log=? AND pos=?)"},
		{selectSummaries, []any{"test", "", pageSize}, "SEARCH entry USING PRIMARY KEY (log=? AND pos<?)"},
		{removeBodies, []any{1, 2, 3}, "SEARCH entry USING PRIMARY KEY (log=? AND pos>? AND pos<?)"},
		{deleteEntries, []any{1, 2, 3}, "SEARCH entry USING PRIMARY KEY (log=? AND pos>? AND pos<?)"},
		{selectDetachedLog, []any{"test"}, "SEARCH log USING INDEX sqlite_autoindex_log_1 (kind=? AND key=?)"},
		{selectLagOf, []any{"test", "view", 1}, "SEARCH mark USING INDEX mark_behind (view=?)"},
		{selectLagOf, []any{"test", "view", 1}, "SEARCH log USING INDEX sqlite_autoindex_log_1 (kind=? AND key>?)"},
		{selectLag, []any{"test"}, "SEARCH record USING COVERING INDEX record_behind (kind=?)"},
		{selectProgress, []any{"test", "view"}, "SEARCH mark USING PRIMARY KEY (log=? AND view=?) LEFT-JOIN"},
	}
	for _, tt := range tests {
		query := cmp.Or(readSQL[tt.stmt], writeSQL[tt.stmt])
		rows, err := db.pool().QueryContext(context.Background(), "EXPLAIN QUERY PLAN "+query, tt.args...)
		if err != nil {
			t.Fatal(err)
		}
		var plan []string
		for rows.Next() {
			var id, parent, unused int
			var detail string
			if err := rows.Scan(&id, &parent, &unused, &detail); err != nil {
				t.Fatal(err)
			}
			plan = append(plan, detail)
		}
		if got := strings.Join(plan, "; "); !strings.Contains(got, tt.want) || strings.Contains(got, "TEMP B-TREE") || strings.Contains(got, "SCAN entry") || strings.Contains(got, "SCAN log") {
			t.Errorf("plan of %s: got %s, want it to use %s", query, got, tt.want)
		}
	}
}

// A write that does not change a large body or a large view does not write that again. There are
// more writes than a fence of one byte could count, because SQLite writes the whole row if its size
// changes.
func TestSmallWritesAreSmall(t *testing.T) {
	t.Parallel()
	const writes, most = 130, 32 << 10
	small, large := []byte(`"small"`), []byte(strings.Repeat("x", 1<<20))
	tests := []struct {
		name       string
		body, view []byte
		write      func(e durable.Engine, fence backends.Fence) error
	}{
		{"clear", large, nil, func(e durable.Engine, fence backends.Fence) error {
			return e.Settle(t.Context(), "k", fence, nil, nil)
		}},
		{"project a view", large, nil, func(e durable.Engine, fence backends.Fence) error {
			return e.Settle(t.Context(), "k", fence, small, nil)
		}},
		{"project a row", large, nil, func(e durable.Engine, fence backends.Fence) error {
			return e.Settle(t.Context(), "k", fence, nil, []durable.StoredRow{{ID: fmt.Sprint(fence), Body: small}})
		}},
		{"commit", small, large, func(e durable.Engine, fence backends.Fence) error {
			_, err := e.Commit(t.Context(), "k", fence, durable.StoredRecord{Behind: true, Body: small})
			return err
		}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			db, path := openFile(t)
			e := db.Kind("test")
			record, err := e.Commit(t.Context(), "k", 0, durable.StoredRecord{Behind: true, Body: tt.body})
			settleErr := e.Settle(t.Context(), "k", record.Fence, tt.view, nil)
			_, emptyErr := db.pool().Exec("PRAGMA wal_checkpoint(TRUNCATE)")
			if err := errors.Join(err, settleErr, emptyErr); err != nil {
				t.Fatal(err)
			}
			before := int64(0)
			for n := range writes {
				record, err := e.Read(t.Context(), "k")
				if err := errors.Join(err, tt.write(e, record.Fence)); err != nil {
					t.Fatal(err)
				}
				log, err := os.Stat(path + "-wal")
				if err != nil {
					t.Fatal(err)
				}
				if grown := log.Size() - before; grown <= 0 || grown > most {
					t.Fatalf("write %d: the log grew by %d bytes, want at most %d", n, grown, most)
				}
				before = log.Size()
			}
		})
	}
}

// A statement that fails is the end of its transaction, whatever the function returns that has run
// it, and what was wrong with the data is permanent (law ExactlyOnceInTx).
func TestFailureInATransaction(t *testing.T) {
	t.Parallel()
	db, _ := openFile(t)
	ctx := t.Context()
	if _, err := db.pool().Exec("CREATE TABLE own (n INTEGER PRIMARY KEY, text); INSERT INTO own VALUES (1, 'a')"); err != nil {
		t.Fatal(err)
	}
	limit(t, db, 10_000)
	e := engine{db, "test"}
	if err := e.Register(ctx, "v"); err != nil {
		t.Fatal(err)
	}
	exec := func(query string, args ...any) func(*Tx) error {
		return func(tx *Tx) error { _, err := tx.Exec(ctx, query, args...); return err }
	}
	query := func(tx *Tx) error {
		rows, err := tx.Query(ctx, "SELECT n FROM nowhere")
		if err == nil {
			return rows.Close()
		}
		return err
	}
	for name, tt := range map[string]struct {
		fail func(*Tx) error
		want error // nil for any
	}{
		"no such table":         {exec("INSERT INTO nowhere VALUES (1)"), nil},
		"no such table to read": {query, nil},
		"there already":         {exec("INSERT INTO own VALUES (1, 'b')"), backends.ErrInvalid},
		"not a number":          {exec("INSERT INTO own VALUES ('x', 'b')"), backends.ErrInvalid},
		"too large":             {exec("INSERT INTO own VALUES (2, ?)", strings.Repeat("x", 20_000)), backends.ErrTooLarge},
	} {
		_, _, err := e.CommitLogWith(ctx, "l", 0, []byte("1"), []durable.StoredEntry{{ID: "1", Body: []byte("1")}}, storetest.TxViews("v", func(_ context.Context, given any) error {
			tx := given.(*Tx)
			failed := tt.fail(tx)
			if failed == nil {
				t.Errorf("%s: got no error", name)
			}
			if err := exec("INSERT INTO own VALUES (3, 'after')")(tx); !errors.Is(err, failed) {
				t.Errorf("%s: got %v from the next statement, want %v again", name, err, failed)
			}
			if err := query(tx); !errors.Is(err, failed) {
				t.Errorf("%s: got %v from the next query, want %v again", name, err, failed)
			}
			return nil
		}))
		if !errors.Is(err, backends.ErrRefused) || tt.want != nil && !errors.Is(err, tt.want) || failure.IsPermanent(err) != (tt.want != nil) {
			t.Errorf("%s: got %v, want a refusal because of %v", name, err, tt.want)
		}
	}
	var rows, logs int
	if err := db.pool().QueryRow("SELECT (SELECT count(*) FROM own), (SELECT count(*) FROM log)").Scan(&rows, &logs); err != nil || rows != 1 || logs != 0 {
		t.Errorf("got %d rows and %d logs (%v), want the first row alone", rows, logs, err)
	}
}

// Only one connection writes, and no more read than Config says.
func TestConnections(t *testing.T) {
	t.Parallel()
	db, err := Open(t.Context(), filepath.Join(t.TempDir(), "store.db"), Config{Readers: 3})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if w, r := db.pool().Stats().MaxOpenConnections, db.readers.Stats().MaxOpenConnections; w != 1 || r != 3 {
		t.Errorf("got %d connections that write and %d that read, want 1 and 3", w, r)
	}
}
