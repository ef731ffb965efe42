-- Dump of a file written by this example at release 00096c9a, killed during its outage. Do not edit.
-- It continued 38d6b10.sql with one client, and booked the entries 2 to 9 to account-0, and 4 to account-1.
-- The ID of each is also its number and its amount.
PRAGMA application_id = 1735353970;
PRAGMA user_version = 2;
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
INSERT INTO record VALUES
(1, 'accounts', 'account-1', 1798634210363139068, 0, 1798634210363, NULL, CAST('{"statement":{"entries":5,"cents":-24437},"recent":{"ids":["4"],"outputs":[{"n":4,"c":4}]},"imported":{"1-0":{"n":0,"c":-8218},"1-1":{"n":1,"c":-9527},"1-3":{"n":2,"c":1806},"1-5":{"n":3,"c":-8502}}}' AS BLOB)),
(2, 'accounts', 'account-0', 1798634212087878464, 1, 1798634210575, NULL, CAST('{"statement":{"entries":10,"cents":-6218},"recent":{"ids":["2","3","4","5","6","7","8","9"],"outputs":[{"n":2,"c":2},{"n":3,"c":3},{"n":4,"c":4},{"n":5,"c":5},{"n":6,"c":6},{"n":7,"c":7},{"n":8,"c":8},{"n":9,"c":9}]},"imported":{"1-2":{"n":0,"c":1109},"1-4":{"n":1,"c":-7371}}}' AS BLOB));
CREATE TABLE view (
	record INTEGER NOT NULL PRIMARY KEY,
	body   BLOB    NOT NULL
) STRICT;
INSERT INTO view VALUES
(1, CAST('{"entries":5,"cents":-24437}' AS BLOB)),
(2, CAST('{"entries":5,"cents":-6253}' AS BLOB));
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
INSERT INTO deleted VALUES
('accounts', 140737488355328);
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
CREATE TABLE log_view (
	id   INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT,
	kind TEXT    NOT NULL,
	name TEXT,
	next TEXT, registered INTEGER,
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
CREATE TABLE mark_stall (
	log   INTEGER NOT NULL,
	view  INTEGER NOT NULL,
	pos   INTEGER NOT NULL,
	cause TEXT    NOT NULL,
	PRIMARY KEY (log, view)
) STRICT, WITHOUT ROWID;
CREATE INDEX record_behind ON record (kind, key, since) WHERE behind = 1;
CREATE INDEX record_parked ON record (kind, key) WHERE behind = 0 AND refusal IS NOT NULL;
CREATE TRIGGER record_deleted AFTER DELETE ON record BEGIN
	DELETE FROM view WHERE record = OLD.id;
	DELETE FROM row WHERE kind = OLD.kind AND key = OLD.key;
	INSERT INTO deleted VALUES (OLD.kind, OLD.fence) ON CONFLICT (kind) DO UPDATE SET fence = max(fence, excluded.fence);
END;
CREATE UNIQUE INDEX entry_id ON entry (log, id);
CREATE INDEX mark_behind ON mark (view, log, since) WHERE behind = 1;
CREATE INDEX mark_parked ON mark (view, log) WHERE behind = 0 AND missed > 0;
CREATE TRIGGER mark_deleted AFTER DELETE ON mark BEGIN
	DELETE FROM left_out WHERE log = OLD.log AND view = OLD.view;
END;
CREATE TRIGGER log_deleted AFTER UPDATE OF key ON log WHEN NEW.key IS NULL BEGIN
	INSERT INTO deleted SELECT OLD.kind, max(OLD.fence, coalesce(max(fence - (view << 40)), 0)) FROM mark WHERE log = OLD.id
		ON CONFLICT (kind) DO UPDATE SET fence = max(fence, excluded.fence);
	DELETE FROM mark WHERE log = OLD.id;
END;
CREATE TRIGGER mark_stall_deleted AFTER DELETE ON mark BEGIN
	DELETE FROM mark_stall WHERE log = OLD.log AND view = OLD.view;
END;
