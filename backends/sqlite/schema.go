package sqlite

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/goferry/goferry/schedule"
)

var (
	// ErrNewerSchema is the error of [Open] for a file that a later version of this package has
	// written.
	ErrNewerSchema = errors.New("the file has a newer schema than this build knows")
	// ErrForeignFile is the error of [Open] for a database that another program has written, unless
	// Config.Shared is set and the names of this package's tables are free.
	ErrForeignFile = errors.New("the file belongs to another program")
)

// migrations create the schema. migrations[n] brings a file from version n to n+1. A released migration
// is never changed: new ones are added at the end. Each must change the definition of an existing table: see
// restoredVersion.
//
// # Fences
//
// Each write of a record increases its fence: see [leastFence]. The table deleted keeps the highest fence
// of the deleted records and logs of each kind, and a new record or log begins above it. So a key never
// gets the same fence twice, and creating or updating a record takes only one statement. That table also holds
// the note of a pending scrub: see scrub_pending.go.
//
// Fences begin at 1<<47, because SQLite stores every integer from there on in 8 bytes, so a new fence never changes the
// size of its row. When a row keeps its size, SQLite writes only the pages that differ. So a write that leaves the body
// alone is cheap even if the body is large. A separate table for the body would achieve that too, but make every commit
// slower. A record's view does vary in size, so it has a separate table.
//
// # Pending records and checkpoints
//
// In the tables record and mark (the checkpoints), behind = 1 means that a sweeper has to visit the row. A parked row
// is one whose view has failed permanently and that sweepers have stopped retrying, so it has behind = 0.
// record.refusal describes such a permanent failure, and is set only while the record is pending. A record is parked if
// it has a refusal and behind = 0. Both columns are in the record's own row, so a commit or a projection needs no extra
// statement for a parked record. A checkpoint is parked if it has skipped entries and behind = 0.
//
// The column "since" holds the time at which "behind" was set, in Unix milliseconds by the clock of the process that
// set it. Advancing a checkpoint moves that time forward, unless the view has skipped entries that are still retried.
// While behind = 0 the time means nothing, but is kept so that the row keeps its size.
//
// # Logs
//
// The entries of a log are stored next to each other, under the log's id instead of its key. Entries
// before log.first are trimmed: they have lost their bodies.
//
// A log whose key is NULL has been deleted, and its entries are being deleted from log.first on. Its id is never
// reused: a read looks up the id first and the entries afterwards, and could otherwise get another log's entries.
//
// # Checkpoints
//
// A row of mark is the checkpoint of one view in one log, and mark.shown is the next offset to project.
// The entries before mark.first were already trimmed when the checkpoint was created. The entries that the
// view has skipped are in left_out, and mark.missed counts them.
//
// A checkpoint has its own fence. If it shared the log's fence, advancing it would nearly always conflict with the
// commits of a busy key. Its fence begins at (view id << 40) + the log's fence. View ids are never reused, so the first
// term avoids the fences of an earlier view with the same name. The second term avoids the checkpoint fences of a
// deleted log with the same key: the trigger log_deleted counts those, without their first term, in the table deleted,
// and a new log's fence begins above that.
//
// # Views
//
// A log_view whose name is NULL has been dropped, and its checkpoints are being deleted. log_view.next is
// the cursor of an unfinished registration or drop: the first key whose checkpoint may still have to be
// created or deleted. It is NULL when there is no such key.
//
// # Version 2
//
// log_view.registered is when the view's registration began. A row of mark_stall says why a view cannot get past the
// offset pos. The row counts only while the checkpoint is at pos, so nothing has to clear it. The reason is not a
// column of mark, because processes that know only schema version 1 keep running after the migration. They insert into
// mark without naming the columns, so a new column would make their inserts fail.
var migrations = []string{`
CREATE TABLE record (
	id      INTEGER NOT NULL PRIMARY KEY,
	kind    TEXT    NOT NULL,
	key     TEXT    NOT NULL,
	fence   INTEGER NOT NULL CHECK (fence >= 1 << 47),
	behind  INTEGER NOT NULL CHECK (behind IN (0, 1)),
	since   INTEGER NOT NULL,
	refusal TEXT,
	body    BLOB    NOT NULL,
	UNIQUE (kind, key)
) STRICT;
CREATE INDEX record_behind ON record (kind, key, since) WHERE behind = 1;
CREATE INDEX record_parked ON record (kind, key) WHERE behind = 0 AND refusal IS NOT NULL;
CREATE TABLE view (
	record INTEGER NOT NULL PRIMARY KEY,
	body   BLOB    NOT NULL
) STRICT;
CREATE TABLE row (
	seq  INTEGER NOT NULL PRIMARY KEY,
	kind TEXT    NOT NULL,
	key  TEXT    NOT NULL,
	id   TEXT    NOT NULL,
	body BLOB    NOT NULL,
	UNIQUE (kind, key, id)
) STRICT;
CREATE TABLE deleted (
	kind  TEXT    NOT NULL PRIMARY KEY,
	fence INTEGER NOT NULL
) STRICT, WITHOUT ROWID;
CREATE TRIGGER record_deleted AFTER DELETE ON record BEGIN
	DELETE FROM view WHERE record = OLD.id;
	DELETE FROM row WHERE kind = OLD.kind AND key = OLD.key;
	INSERT INTO deleted VALUES (OLD.kind, OLD.fence) ON CONFLICT (kind) DO UPDATE SET fence = max(fence, excluded.fence);
END;
CREATE TABLE log (
	id    INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT,
	kind  TEXT    NOT NULL,
	key   TEXT,
	fence INTEGER NOT NULL,
	first INTEGER NOT NULL DEFAULT 0,
	len   INTEGER NOT NULL,
	state BLOB    NOT NULL,
	UNIQUE (kind, key)
) STRICT;
CREATE TABLE entry (
	log  INTEGER NOT NULL,
	pos  INTEGER NOT NULL,
	id   TEXT    NOT NULL,
	body BLOB    NOT NULL,
	PRIMARY KEY (log, pos)
) STRICT, WITHOUT ROWID;
CREATE UNIQUE INDEX entry_id ON entry (log, id);
CREATE TABLE log_view (
	id   INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT,
	kind TEXT    NOT NULL,
	name TEXT,
	next TEXT,
	UNIQUE (kind, name)
) STRICT;
CREATE TABLE mark (
	log    INTEGER NOT NULL,
	view   INTEGER NOT NULL,
	fence  INTEGER NOT NULL,
	first  INTEGER NOT NULL,
	shown  INTEGER NOT NULL,
	missed INTEGER NOT NULL,
	behind INTEGER NOT NULL CHECK (behind IN (0, 1)),
	since  INTEGER NOT NULL,
	PRIMARY KEY (log, view)
) STRICT, WITHOUT ROWID;
CREATE INDEX mark_behind ON mark (view, log, since) WHERE behind = 1;
CREATE INDEX mark_parked ON mark (view, log) WHERE behind = 0 AND missed > 0;
CREATE TABLE left_out (
	log    INTEGER NOT NULL,
	view   INTEGER NOT NULL,
	pos    INTEGER NOT NULL,
	since  INTEGER NOT NULL,
	tries  INTEGER NOT NULL,
	cause  TEXT    NOT NULL,
	parked INTEGER NOT NULL CHECK (parked IN (0, 1)),
	PRIMARY KEY (log, view, pos)
) STRICT, WITHOUT ROWID;
CREATE TRIGGER mark_deleted AFTER DELETE ON mark BEGIN
	DELETE FROM left_out WHERE log = OLD.log AND view = OLD.view;
END;
CREATE TRIGGER log_deleted AFTER UPDATE OF key ON log WHEN NEW.key IS NULL BEGIN
	INSERT INTO deleted SELECT OLD.kind, max(OLD.fence, coalesce(max(fence - (view << 40)), 0)) FROM mark WHERE log = OLD.id
		ON CONFLICT (kind) DO UPDATE SET fence = max(fence, excluded.fence);
	DELETE FROM mark WHERE log = OLD.id;
END;
`, `
CREATE TABLE mark_stall (
	log   INTEGER NOT NULL,
	view  INTEGER NOT NULL,
	pos   INTEGER NOT NULL,
	cause TEXT    NOT NULL,
	PRIMARY KEY (log, view)
) STRICT, WITHOUT ROWID;
CREATE TRIGGER mark_stall_deleted AFTER DELETE ON mark BEGIN
	DELETE FROM mark_stall WHERE log = OLD.log AND view = OLD.view;
END;
ALTER TABLE log_view ADD COLUMN registered INTEGER;
UPDATE log_view SET registered = unixepoch() * 1000;
`}

// leastFence is the lower bound for the fence of a commit: the current time. With a counter alone, restoring a backup
// would set the fences back, and new commits would repeat the fences of the lost ones. If the clock is behind the
// stored fence, the fence still grows by one.
func leastFence() int64 { return time.Now().UnixNano() }

// migrate applies the steps that the file lacks, in one transaction. If the schema is up to date already,
// migrate takes no lock.
func migrate(ctx context.Context, db *sql.DB, steps []string, config Config) error {
	version, err := schemaVersion(ctx, db, config.Shared)
	if err != nil {
		return err
	}
	if version == len(steps) {
		return nil
	}

	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() // Does nothing after Commit.

	// Another process may have migrated the file before this one got the lock.
	version, err = schemaVersion(ctx, tx, config.Shared)
	if err != nil {
		return err
	}
	if version > len(steps) {
		return fmt.Errorf("%w: version %d, not %d", ErrNewerSchema, version, len(steps))
	}

	if version == legacyVersion {
		if err := migrateLegacy(ctx, tx, config.LegacyKind); err != nil {
			return err
		}
		version = 1
	}
	for i, step := range steps[version:] {
		if _, err := tx.ExecContext(ctx, step); err != nil {
			return fmt.Errorf("migration to version %d: %w", version+i+1, err)
		}
	}

	if _, err := tx.ExecContext(ctx, setVersionSQL(len(steps), config.Shared)); err != nil {
		return err
	}
	return tx.Commit()
}

// retryBusy calls op again while other processes have the file locked. The busy timeout is not
// enough for that: if two processes open a new file at once, both change its journal mode, and one
// of them fails at once.
func retryBusy(ctx context.Context, timeout time.Duration, op func() error) error {
	backoff := schedule.Exponential(time.Millisecond).Capped(50 * time.Millisecond).Jittered().UpTo(timeout)
	_, err := schedule.Retry(ctx, schedule.WhileFailure(backoff, isBusy), func(context.Context) (struct{}, error) {
		return struct{}{}, op()
	})
	return err
}
