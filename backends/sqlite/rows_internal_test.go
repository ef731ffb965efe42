package sqlite

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	sqlite3 "modernc.org/sqlite"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/rowstore"
)

func openEngine(t *testing.T, path string, config Config) engine {
	db := assert.Value(Open(t.Context(), path, config))
	t.Cleanup(func() { db.Close() })

	return engine{db, "test"}
}

// addRowsSQL adds rows of about 1 KB. key is an expression of their number n.
func addRowsSQL(count int, key string) string {
	return fmt.Sprintf(`WITH RECURSIVE ns (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM ns LIMIT %d)
		INSERT INTO row (kind, key, id, body) SELECT 'test', %s, n, zeroblob(900) FROM ns;`, count, key)
}

// pagesTouched returns how many pages of the file the only reader of e has used since the last call.
func pagesTouched(t *testing.T, e engine) (pages int) {
	conn := assert.Value(e.readers.Conn(t.Context()))
	defer conn.Close()

	for _, counter := range []sqlite3.DBStatusOp{sqlite3.DBStatusCacheHit, sqlite3.DBStatusCacheMiss} {
		assert.Must(t, conn.Raw(func(conn any) error {
			count, _, err := conn.(sqlite3.DBStatus).Status(counter, true)
			pages += count
			return err
		}))
	}
	return pages
}

// plansOfStatements returns the plans of all prepared statements.
func plansOfStatements(t *testing.T, e engine) map[string][]string {
	args := slices.Repeat([]any{"test"}, 200)
	columns := func(detail *string) []any { return []any{new(int), new(int), new(int), detail} }

	plans := map[string][]string{}
	for _, queries := range []map[statement]string{readSQL, writeSQL} {
		for _, query := range queries {
			rows := assert.Value(e.pool().QueryContext(t.Context(), "EXPLAIN QUERY PLAN "+query, args...))
			plans[query] = assert.Value(scanAll(rows, columns))
		}
	}
	return plans
}

func TestPlansOfPages(t *testing.T) {
	t.Parallel()

	// The rows take 2,000 pages of the file, and each index about 50.
	fill := addRowsSQL(8000, "iif(n % 2000 = 0, 'rare', 'hot')")

	for name, history := range map[string]string{
		"no statistics":          fill,
		"current statistics":     fill + "ANALYZE",
		"statistics of one row":  addRowsSQL(1, "'one'") + "ANALYZE;" + fill,
		"statistics of one key":  addRowsSQL(100, "'one'") + "ANALYZE;" + fill,
		"statistics of new keys": addRowsSQL(100, "n") + "ANALYZE;" + fill,
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "store.db")
			writer := openEngine(t, path, Config{Durability: Relaxed})
			assert.Value(writer.pool().Exec(history))

			reader := openEngine(t, path, Config{Readers: 1})
			wantCheapPages(t, reader, "rare", 20)
			wantCheapPages(t, reader, "hot", 80)

			before := plansOfStatements(t, writer)
			assert.Must(t, writer.IndexRows(t.Context()))
			for query, plan := range plansOfStatements(t, writer) {
				// With any new index, SQLite stops believing that the table is tiny, and so stops scanning it.
				if !strings.Contains(fmt.Sprint(before[query]), "SCAN row") {
					assert.EqualSlices(t, plan, before[query])
				}
			}
			wantCheapPages(t, reader, "hot", 20)

			assert.Value(writer.pool().Exec("ANALYZE"))
			assert.NotContains(t, fmt.Sprint(plansOfStatements(t, writer)), "goferry_row_order")

			reader = openEngine(t, path, Config{Readers: 1}) // It loads the new statistics.
			wantCheapPages(t, reader, "rare", 20)
			wantCheapPages(t, reader, "hot", 20)

			assert.Value(writer.pool().Exec("DROP INDEX goferry_row_order"))
			wantCheapPages(t, reader, "rare", 20)
		})
	}
}

// wantCheapPages reads first and deep pages in both orders, and surveys the key.
func wantCheapPages(t *testing.T, e engine, key string, most int) {
	t.Helper()

	assert.Value(e.RowsIndexed(t.Context())) // This loads a changed schema.
	pagesTouched(t, e)

	for _, r := range []rowstore.Range{{From: 1, To: math.MaxInt64}, {From: 6000, To: math.MaxInt64}, {From: 1, To: 4200}} {
		for _, r.NewestFirst = range []bool{false, true} {
			r.Limit = 2
			assert.Equal(t, len(assert.Value(e.PageRows(t.Context(), key, r))), 2)

			if pages := pagesTouched(t, e); pages > most {
				t.Errorf("%+v of %s touches %d pages, want at most %d", r, key, pages, most)
			}
		}
	}

	assert.Equal(t, len(assert.Value(e.KeysWithRow(t.Context(), map[string]string{key: "none"}))), 0)
	assert.Value(e.RecordPrefixes(t.Context(), []string{key}))
	if assert.Value(e.RowsIndexed(t.Context())) {
		assert.Equal(t, len(assert.Value(e.OldestRows(t.Context(), []string{key}, 1000))), 1)
	}
	if pages := pagesTouched(t, e); pages > 40 {
		t.Errorf("a survey of %s touches %d pages", key, pages)
	}

	assert.Value(e.ShortKeys(t.Context(), []string{key}, 50, 1000))
	if pages := pagesTouched(t, e); pages > 30 {
		t.Errorf("finding out whether %s is short touches %d pages", key, pages)
	}

	var plan string
	explain := e.readers.QueryRow("EXPLAIN QUERY PLAN "+recordPrefixSQL(rowIndexes{}), e.kind, key, 1)
	assert.Must(t, explain.Scan(new(int), new(int), new(int), &plan))
	assert.Contains(t, plan, "(kind=? AND key=?)")
}

func TestTheIndexIsRecognizedByItsDefinition(t *testing.T) {
	t.Parallel()

	e := openEngine(t, filepath.Join(t.TempDir(), "store.db"), Config{})
	for definition, equivalent := range map[string]bool{
		"\"ROW\"(`kind`, [key], \"seq\")\nwhere (seq>0)":    true,
		"row (kind, key, seq)":                              false,
		"row (kind, key, seq) WHERE kind = 'a' AND seq > 0": false,
	} {
		assert.Value(e.pool().Exec(`CREATE INDEX "my ""own""" ON ` + definition))
		assert.Equal(t, assert.Value(e.RowsIndexed(t.Context())), equivalent)
		assert.Value(e.PageRows(t.Context(), "k", rowstore.Range{From: 1, To: 9}))
		assert.Value(e.pool().Exec(`DROP INDEX "my ""own"""`))
	}
}

// onCompare runs once, in the next comparison by the collation "stalling".
var onCompare atomic.Pointer[func()]

func init() {
	sqlite3.MustRegisterCollationUtf8("stalling", func(a, b string) int {
		if f := onCompare.Swap(nil); f != nil {
			(*f)()
		}
		return strings.Compare(a, b)
	})
}

func inBackground(f func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- f() }()
	return result
}

// stallBuild starts a build, and holds it up in the middle of its sort.
func stallBuild(t *testing.T, ctx context.Context, e engine) (resume func(), result <-chan error) {
	stalled, resumed := make(chan struct{}), make(chan struct{})
	stall := func() {
		close(stalled)
		<-resumed
	}
	onCompare.Store(&stall)

	resume = sync.OnceFunc(func() { close(resumed) })
	t.Cleanup(resume)

	result = inBackground(func() error { return e.IndexRows(ctx) })
	select {
	case <-stalled:
	case err := <-result:
		t.Fatalf("the build has ended with %v", err)
	}
	return resume, result
}

func TestALongBuildAndItsInterruption(t *testing.T) {
	t.Parallel()

	path := filepath.Join(t.TempDir(), "store.db")
	own := openEngine(t, path, Config{})
	assert.Value(own.pool().Exec(`DROP TABLE row;
		CREATE TABLE row (seq INTEGER PRIMARY KEY, kind TEXT, key TEXT COLLATE stalling, id TEXT, body BLOB, UNIQUE (kind, key, id));` +
		addRowsSQL(2000, "'k'")))

	put := func(e engine, id string) error {
		return e.Put(t.Context(), "k", []durable.StoredRow{{ID: id, Body: []byte("{}")}})
	}

	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()

	resume, built := stallBuild(t, ctx, own)
	written := inBackground(func() error { return put(own, "waits") })
	interrupt()
	assert.ErrorIs(t, <-built, context.Canceled)

	// Another process can start and read. Its write is rejected, and may be retried.
	other := openEngine(t, path, Config{BusyTimeout: 50 * time.Millisecond})
	assert.Equal(t, assert.Value(other.CountRows(t.Context(), "k")), 2000)

	err := put(other, "rejected")
	assert.ErrorIs(t, err, backends.ErrRefused)
	assert.Equal(t, failure.IsPermanent(err), false)

	resume()
	assert.Must(t, <-written)
	assert.Equal(t, assert.Value(own.RowsIndexed(t.Context())), false)

	// Further callers wait for a build, even for longer than their BusyTimeout.
	resume, built = stallBuild(t, t.Context(), own)
	second := inBackground(func() error { return own.IndexRows(t.Context()) })
	third := inBackground(func() error { return other.IndexRows(t.Context()) })
	for range 2 {
		assert.ErrorIs(t, put(other, "rejected"), backends.ErrRefused)
	}

	resume()
	assert.Equal(t, [3]error{<-built, <-second, <-third}, [3]error{})
	assert.Must(t, put(other, "accepted"))
	assert.Equal(t, len(assert.Value(other.PageRows(t.Context(), "k", rowstore.Range{From: 1, To: math.MaxInt64}))), 2002)
}
