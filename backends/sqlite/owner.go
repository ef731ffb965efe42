package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"

	sqlite3 "modernc.org/sqlite"
)

// applicationID marks the files of this package ("gofr"), so that the tables of another program are
// never migrated. A shared file has the table goferry_schema instead.
const applicationID = 0x676f6672

// querier is a pool or a transaction.
type querier interface {
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// schemaVersion returns the version of this package's schema in the file, or 0 if the tables are missing and may be
// added. The parameter shared is Config.Shared. schemaVersion fails if the file was created with the opposite
// Config.Shared, or if it belongs to another program and Config.Shared is false.
func schemaVersion(ctx context.Context, db querier, shared bool) (int, error) {
	var application, version, objects int
	var hasKinds, hasVersionTable bool
	err := db.QueryRowContext(ctx, `SELECT a.application_id, v.user_version, (SELECT count(*) FROM sqlite_schema),
			EXISTS (SELECT 1 FROM pragma_table_info('record') WHERE name = 'kind'),
			EXISTS (SELECT 1 FROM sqlite_schema WHERE name = 'goferry_schema')
		FROM pragma_application_id a, pragma_user_version v`).
		Scan(&application, &version, &objects, &hasKinds, &hasVersionTable)
	if err != nil {
		return 0, err
	}

	ours := application == applicationID
	unmarked := application == 0 && version == 0
	empty := unmarked && objects == 0

	if unmarked && !empty {
		version, err = restoredVersion(ctx, db)
		if err != nil {
			return 0, err
		}
		ours = version != 0
	}

	switch {
	case ours && shared:
		return 0, errors.New("the file was created without Config.Shared, so its user_version is goferry's: open it without")
	case ours && version == 1 && !hasKinds:
		return legacyVersion, nil
	case ours && (version >= 0 || unmarked):
		return version, nil
	case shared && hasVersionTable:
		return sharedVersion(ctx, db)
	case shared || empty:
		return 0, nil
	}
	return 0, fmt.Errorf("%w: to share it, set Config.Shared", ErrForeignFile)
}

// sharedVersion returns the version of this package's schema in a file that uses Config.Shared.
func sharedVersion(ctx context.Context, db querier) (version int, err error) {
	err = db.QueryRowContext(ctx, "SELECT version FROM goferry_schema WHERE version > 0").Scan(&version)
	if err != nil {
		return 0, fmt.Errorf("reading the version in the table goferry_schema: %w", err)
	}
	return version, nil
}

// setVersionSQL returns the statements that record the version of the schema.
func setVersionSQL(version int, shared bool) string {
	if shared {
		return fmt.Sprintf(`CREATE TABLE IF NOT EXISTS goferry_schema (version INTEGER NOT NULL) STRICT;
			DELETE FROM goferry_schema; INSERT INTO goferry_schema VALUES (%d)`, version)
	}
	return fmt.Sprintf("PRAGMA application_id = %d; PRAGMA user_version = %d", applicationID, version)
}

// inspect fails if the file at path must not be opened with config: see checkFile. It changes nothing in the file,
// which may belong to another program. So it does not use a [connector], which sets the journal mode.
//
// The connection that inspect opens stays open until the caller calls release, so that it is not the file's last
// connection when it closes. The last connection to close checkpoints the WAL. This one must not, because its
// durability settings are not verified.
func inspect(ctx context.Context, path string, config Config) (release func() error, err error) {
	if _, err := os.Stat(path); err != nil {
		if config.Existing {
			return nil, err
		}
		return func() error { return nil }, nil // There is no file to inspect. Open will try to create it.
	}

	name, err := fileURI(path, url.Values{
		"mode":          {"rw"},
		"_query_only":   {"1"},
		"_busy_timeout": {strconv.FormatInt(config.BusyTimeout.Milliseconds(), 10)},
	})
	if err != nil {
		return nil, err
	}
	unverified, err := sqlite3.NewConnector(name)
	if err != nil {
		return nil, err
	}

	db := sql.OpenDB(unverified)
	if err := retryBusy(ctx, config.BusyTimeout, func() error { return checkFile(ctx, db, config) }); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db.Close, nil
}

// checkFile fails if the file belongs to another program, if it lacks a unique index, if it needs a migration
// that Config.Existing forbids, or if it is shared and a migration needs a name that the application uses.
func checkFile(ctx context.Context, db *sql.DB, config Config) error {
	// All checks read one snapshot, because another process may be migrating the file.
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()

	version, err := schemaVersion(ctx, tx, config.Shared)
	if err != nil {
		return err
	}

	if err := checkIndexes(ctx, tx, version); err != nil {
		return err
	}

	switch {
	case config.Existing && version == legacyVersion:
		return errors.New("it has the schema of release 38d6b10: to migrate it, open it once without Config.Existing")
	case config.Existing && version == 0 && config.Shared:
		return fmt.Errorf("%w, and has no tables of goferry", ErrForeignFile)
	case config.Existing && version == 0:
		return fmt.Errorf("its schema has version %d, not %d", version, len(migrations))
	case config.Shared && version < len(migrations):
		return checkNames(ctx, tx, migrations[version:])
	}
	return nil
}

// createdName finds the names of the tables, indexes and triggers that a migration creates.
var createdName = regexp.MustCompile(`CREATE (?:TABLE|(?:UNIQUE )?INDEX|TRIGGER) (\w+)`)

// checkNames fails with [ErrForeignFile] if the application has objects with names that the migration
// steps would create. The error lists them.
func checkNames(ctx context.Context, db querier, steps []string) error {
	var names []string
	for _, match := range createdName.FindAllStringSubmatch(strings.Join(steps, ""), -1) {
		names = append(names, "'"+match[1]+"'")
	}

	var taken string
	err := db.QueryRowContext(ctx, `SELECT coalesce(group_concat(type || ' ' || name, ', ' ORDER BY name), '')
		FROM sqlite_schema WHERE lower(name) IN (`+strings.Join(names, ", ")+")").Scan(&taken)
	if err != nil || taken == "" {
		return err
	}

	return fmt.Errorf("%w, and goferry needs the names of its %s: rename them, or give goferry a file of its own", ErrForeignFile, taken)
}
