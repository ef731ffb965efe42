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

// migrations make the schema. The n-th, counted from 0, brings a file from version n to n+1. A
// released migration is never changed: new ones are added at the end.
//
// Each write of a record makes its fence greater: see [leastFence]. A new record begins with a fence
// that is greater than those of all deleted records and logs of its kind. So a key never gets the
// same fence twice, and both kinds of commit need only one statement.
//
// Fences begin at 1<<47, from where on SQLite stores every integer in 8 bytes. When a row keeps its
// size, only those of its pages are written that differ: so a write that leaves the body alone
// writes as little beside a large one. A table of its own for the body would do that too, and make
// every commit slower. The view changes its size, and has a table.
//
// Since is when a marker was set, in unix milliseconds by the clock of the process that set it, and
// for a mark that has moved since then, and leaves out no entries that are tried again, when it did.
// It means nothing where behind is 0, and stays there as it was, so that the row keeps its size.
//
// A record has a refusal only while it is pending, and behind is 0 while it is parked. So behind
// always says what a sweeper has to visit, and a commit or a projection needs no other statement for
// such a record. A mark is parked while it has missed entries and behind is 0.
//
// The entries of a log lie side by side, and have the number of the log instead of its key. A mark
// is how far a view has come with a log. It has a fence of its own: under that of the log, the mark
// of a busy key would hardly ever move. It begins with the number of the view, which is never used
// again, so that no mark of a view gets a fence that one of an earlier view of this name has had.
// The rest begins with the fence of the log, for the sake of deleted ones, as above. The entries
// that the view has left out are in left_out, and mark has their number.
//
// Entries before the first of a log have lost their bodies, and so had those before the first of a
// mark when that was made. A log without a key has been deleted: its entries are being deleted,
// from its first on. Its number is never used again, because reads look for the entries of a log
// after they have looked for the log.
//
// A log_view without a name has been dropped: its marks are being deleted. Its next is the first
// key of which a log may still lack the mark of a view that is being registered, or have that of a
// dropped one, NULL when none does.
//
// Version 2 adds when a view's registration began, and why a view cannot get past the offset pos.
// A stall counts only while the checkpoint is at pos, so nothing has to clear it. It is not a column
// of mark, because processes of version 1 keep running and insert marks without naming the columns.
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

// leastFence is the lower bound for the fence of a commit. A counter alone would repeat the fences
// of the commits that a restore has lost. If the clock is behind, fences still grow by one.
func leastFence() int64 { return time.Now().UnixNano() }

// migrate brings the schema up to date in one transaction. If it is up to date already, migrate
// takes no lock.
func migrate(ctx context.Context, db *sql.DB, steps []string, config Config) error {
	if version, err := schemaVersion(ctx, db, config.Shared); err != nil || version == len(steps) {
		return err
	}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback()                                   // Does nothing after Commit.
	version, err := schemaVersion(ctx, tx, config.Shared) // Again, because another process may have migrated it.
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
	if _, err := tx.ExecContext(ctx, setVersion(len(steps), config.Shared)); err != nil {
		return err
	}
	return tx.Commit()
}

// retryBusy calls op again while other processes have the file locked. The busy timeout is not
// enough for that: if two processes open a new file at once, both change its journal mode, and one
// of them fails at once.
func retryBusy(ctx context.Context, timeout time.Duration, op func() error) error {
	s := schedule.Exponential(time.Millisecond).Capped(50 * time.Millisecond).Jittered().UpTo(timeout)
	_, err := schedule.Retry(ctx, schedule.WhileFailure(s, isBusy), func(context.Context) (struct{}, error) {
		return struct{}{}, op()
	})
	return err
}
