package sqlite

import (
	"context"
	"database/sql"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	sqlite3 "modernc.org/sqlite"
)

// restoredVersion returns the schema version of a file that was restored from SQL text, or 0 if it is no such file.
//
// The shell's .dump omits application_id and user_version, but keeps the text of every definition. So a file is this
// package's if it has all tables of one version, word for word. For that to tell the versions apart, every migration
// must change the definition of an existing table.
func restoredVersion(ctx context.Context, db querier) (int, error) {
	found, err := readDefinitions(ctx, db)
	if err != nil {
		return 0, err
	}

	// This is judged from the same read as the tables, because another process may just have added both to a shared file.
	if _, isShared := found["table goferry_schema"]; isShared {
		return 0, nil
	}

	scripts := map[int]string{legacyVersion: legacySchema}
	for i := range migrations {
		scripts[i+1] = strings.Join(migrations[:i+1], "")
	}

	for version, script := range scripts {
		wanted, err := definitionsOf(ctx, script)
		if err != nil {
			return 0, err
		}

		missing := wanted.missingFrom(found)
		if slices.ContainsFunc(missing, isTable) {
			continue
		}

		// A dump ends with its indexes and triggers.
		if len(missing) > 0 {
			return 0, &damageError{"it has goferry's tables but not its " + strings.Join(missing, ", ") + ": restore a complete dump into a new file"}
		}

		return version, nil
	}

	return 0, nil
}

// definitions maps the type and name of each object, as in "table log", to the statement that creates it.
type definitions map[string]string

func isTable(object string) bool { return strings.HasPrefix(object, "table ") }

// missingFrom lists the objects that other lacks, or defines differently. Line endings and other spacing do not count.
func (d definitions) missingFrom(other definitions) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d)), func(object string) bool {
		return slices.Equal(strings.Fields(d[object]), strings.Fields(other[object]))
	})
}

func readDefinitions(ctx context.Context, db querier) (definitions, error) {
	const query = `SELECT json_group_object(type || ' ' || name, sql) FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*'`

	var text []byte
	if err := db.QueryRowContext(ctx, query).Scan(&text); err != nil {
		return nil, err
	}

	var found definitions
	err := json.Unmarshal(text, &found)

	return found, err
}

// definitionsOf returns what script creates in an empty database.
func definitionsOf(ctx context.Context, script string) (definitions, error) {
	inMemory, err := sqlite3.NewConnector(":memory:")
	if err != nil {
		return nil, err
	}

	db := sql.OpenDB(inMemory)
	defer db.Close()

	// Each connection has a database of its own.
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()

	if _, err := conn.ExecContext(ctx, script); err != nil {
		return nil, err
	}

	return readDefinitions(ctx, conn)
}

// markRestored gives a restored file of the current version its application_id and user_version back, so that every
// release recognizes it. It takes no lock if the file has them.
func markRestored(ctx context.Context, db *sql.DB) error {
	var application int

	err := db.QueryRowContext(ctx, "PRAGMA application_id").Scan(&application)
	if err != nil || application == applicationID {
		return err
	}

	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() // Does nothing after Commit.

	// A later release may have migrated the file before this process got the lock.
	version, err := schemaVersion(ctx, tx, false)
	if err != nil {
		return err
	}

	if _, err := tx.ExecContext(ctx, setVersionSQL(version, false)); err != nil {
		return err
	}

	return tx.Commit()
}
