package sqlite

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	sqlite3 "modernc.org/sqlite"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/rowstore"
)

// fillAllTables gives every index some rows, so that ANALYZE stores samples of it.
const fillAllTables = `
	WITH RECURSIVE ns (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM ns LIMIT 200)
	INSERT INTO record SELECT n, 'test', n, 1 << 47, n % 10 = 0, 0, iif(n % 10 = 1, 'parked', NULL), x'' FROM ns;
	INSERT INTO view SELECT id, x'' FROM record;
	INSERT INTO row (kind, key, id, body) SELECT 'test', a.key, b.key, x'' FROM record a, record b WHERE b.id <= 10;
	INSERT INTO deleted SELECT key, fence FROM record;
	INSERT INTO log SELECT id, kind, key, fence, 0, 10, x'' FROM record;
	INSERT INTO entry SELECT key, id, id, x'' FROM row;
	INSERT INTO log_view (kind, name) SELECT kind, key FROM record LIMIT 3;
	INSERT INTO mark SELECT log.id, v.id, 1, 0, 0, log.id % 10 = 1, log.id % 10 = 0, 0 FROM log, log_view v;
	INSERT INTO left_out SELECT log, view, 0, 0, 0, '', 1 FROM mark WHERE missed;
	INSERT INTO mark_stall SELECT log, view, 0, '' FROM mark WHERE behind;`

// withEachPlannerState runs test on filled files, with and without statistics and the optional index.
func withEachPlannerState(t *testing.T, test func(*testing.T, engine)) {
	for name, setUp := range map[string]string{
		"neither":    "",
		"index":      createRowIndexSQL,
		"statistics": "ANALYZE",
		"both":       createRowIndexSQL + "; ANALYZE",

		"statistics of one key": "UPDATE row SET key = 'one', id = seq; ANALYZE",
	} {
		t.Run(name, func(t *testing.T) {
			e := openEngine(t, filepath.Join(t.TempDir(), "store.db"), Config{Durability: Relaxed})
			assert.Value(e.pool().Exec(fillAllTables + setUp))
			test(t, e)
		})
	}
}

// allQueries returns the prepared statements, and those that a call prepares for itself.
func allQueries(t *testing.T, e engine) []string {
	indexes := assert.Value(readRowIndexes(t.Context(), e.readers))
	page := pageSQL(indexes, rowstore.Range{})

	queries := []string{page, countRowsSQL, deleteUnchangedSQL, makeOneMark, selectRegistering, renewMark}
	queries = append(queries, oldestRowSQL(indexes), shortKeySQL(indexes), recordPrefixSQL(indexes), hasRowSQL(indexes))
	queries = slices.AppendSeq(queries, maps.Values(readSQL))
	return slices.AppendSeq(queries, maps.Values(writeSQL))
}

func TestNoStatementIsCompiledAgain(t *testing.T) {
	t.Parallel()

	withEachPlannerState(t, func(t *testing.T, e engine) {
		conn := assert.Value(e.pool().Conn(t.Context()))
		defer conn.Close()

		// SQLite calls the authorizer only while it compiles a statement.
		authorizations := 0
		count := func(sqlite3.AuthorizerActionCode, string, string, string, string) sqlite3.AuthorizerReturnCode {
			authorizations++
			return sqlite3.AuthorizerOK
		}
		assert.Must(t, conn.Raw(func(conn any) error { return conn.(sqlite3.AuthorizerRegisterer).RegisterAuthorizer(count) }))

		for _, query := range allQueries(t, e) {
			if !strings.Contains(query, "?") {
				continue // BEGIN, for example.
			}

			authorizations = 0
			stmt := assert.Value(conn.PrepareContext(t.Context(), query))
			assert.Equal(t, authorizations > 0, true)

			authorizations = 0
			for value := range 2 {
				_, err := stmt.Exec(slices.Repeat([]any{value}, 200)...)
				if err != nil {
					assert.Contains(t, err.Error(), "constraint failed") // So the statement has run.
				}
			}
			if authorizations > 0 {
				t.Errorf("SQLite has compiled this again, so a parameter needs a plus sign: %s", query)
			}
			assert.Must(t, stmt.Close())
		}
	})
}

func TestNoStatementScansALargeTable(t *testing.T) {
	t.Parallel()

	scan := regexp.MustCompile(`SCAN (record|view|row|log|entry|oldest|mark|left_out|l|s)\b|ANY\(|AUTOMATIC`)
	columns := func(detail *string) []any { return []any{new(int), new(int), new(int), detail} }

	withEachPlannerState(t, func(t *testing.T, e engine) {
		for _, query := range allQueries(t, e) {
			rows := assert.Value(e.pool().Query("EXPLAIN QUERY PLAN "+query, slices.Repeat([]any{1}, 200)...))
			plan := assert.Value(scanAll(rows, columns))
			if slices.ContainsFunc(plan, scan.MatchString) {
				t.Errorf("%s has the plan %q", query, plan)
			}
		}
	})
}
