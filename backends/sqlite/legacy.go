package sqlite

import (
	"context"
	"database/sql"
	"fmt"
)

// DefaultKind is the kind that receives the records of a file written before kinds existed,
// unless Config.LegacyKind names another.
const DefaultKind = "default"

// legacyVersion stands for the schema of release 0.1, which has no kinds (namespaces). Its files say that they have
// schema version 1, as do those of release 0.2, whose schema differs. So a legacy file is recognized by its table
// record, which lacks the column kind.
const legacyVersion = -1

// legacySchema is what release 0.1 has created. A restored dump of its files is recognized by this text.
const legacySchema = `
CREATE TABLE record (
	key    TEXT    NOT NULL PRIMARY KEY,
	fence  INTEGER NOT NULL CHECK (fence > 0),
	behind INTEGER NOT NULL CHECK (behind IN (0, 1)),
	body   BLOB    NOT NULL,
	view   BLOB
) STRICT;
CREATE INDEX record_behind ON record (key) WHERE behind = 1;
CREATE TABLE row (
	seq  INTEGER NOT NULL PRIMARY KEY,
	key  TEXT    NOT NULL,
	id   TEXT    NOT NULL,
	body BLOB    NOT NULL,
	UNIQUE (key, id)
) STRICT;
CREATE TABLE deleted (
	only  INTEGER NOT NULL PRIMARY KEY CHECK (only = 1),
	fence INTEGER NOT NULL
) STRICT;
`

// renameLegacy frees the names of the old tables. The pragma keeps SQLite from redirecting the
// application's SQL views to the renamed tables, which are about to be dropped.
const renameLegacy = `
PRAGMA legacy_alter_table = ON;
DROP INDEX record_behind;
ALTER TABLE record RENAME TO goferry_legacy_record;
ALTER TABLE row RENAME TO goferry_legacy_row;
ALTER TABLE deleted RENAME TO goferry_legacy_deleted;
PRAGMA legacy_alter_table = OFF;
`

// copyLegacy moves the data of the old tables into the kind ?1. Pending records count as pending since the time ?2. Old
// fences began at 1, and the new table requires at least 1<<47. Adding that amount to all of them keeps their order and
// repeats none.
const copyLegacy = `
INSERT INTO record (id, kind, key, fence, behind, since, body)
	SELECT rowid, ?1, key, fence + (1 << 47), behind, ?2, body FROM goferry_legacy_record;
INSERT INTO view (record, body) SELECT rowid, view FROM goferry_legacy_record WHERE view IS NOT NULL;
DROP TABLE goferry_legacy_record;
INSERT INTO row (seq, kind, key, id, body) SELECT seq, ?1, key, id, body FROM goferry_legacy_row;
DROP TABLE goferry_legacy_row;
INSERT INTO deleted (kind, fence) SELECT ?1, fence + (1 << 47) FROM goferry_legacy_deleted;
DROP TABLE goferry_legacy_deleted;
`

// migrateLegacy brings a file from legacyVersion to version 1, and puts its records into kind.
func migrateLegacy(ctx context.Context, tx *sql.Tx, kind string) error {
	if _, err := tx.ExecContext(ctx, renameLegacy+migrations[0]+copyLegacy, kind, nowMillis()); err != nil {
		return fmt.Errorf("migration from release 38d6b10: %w", err)
	}
	return nil
}
