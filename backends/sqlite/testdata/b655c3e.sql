-- Dump of a file written through the API of release b655c3e. Do not edit.
PRAGMA application_id = 1735353970;
PRAGMA user_version = 1;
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
INSERT INTO record VALUES (1, 'default', 'done/é', 140737488355329, 0, 1798179640266, NULL, CAST('["a","b"]' AS BLOB));
INSERT INTO record VALUES (2, 'default', 'stale', 140737488355330, 1, 1798179640268, NULL, CAST('["a","b"]' AS BLOB));
INSERT INTO record VALUES (3, 'default', 'new', 140737488355329, 1, 1798179640268, '{"since":"1970-01-01T00:00:01Z","tries":2,"cause":"no"}', CAST('["a"]' AS BLOB));
INSERT INTO record VALUES (4, 'default', 'r', 140737488355332, 1, 1798179640270, NULL, CAST('["z","a/b","m","late"]' AS BLOB));
INSERT INTO record VALUES (5, 'default', 'parked', 140737488355338, 0, 1798179640274, '{"since":"1970-01-01T00:00:01Z","tries":2,"cause":"no"}', CAST('["a"]' AS BLOB));
INSERT INTO view VALUES (1, CAST('"a+b"' AS BLOB));
INSERT INTO view VALUES (2, CAST('"a"' AS BLOB));
INSERT INTO row VALUES (1, 'default', 'r', 'z', CAST('"z"' AS BLOB));
INSERT INTO row VALUES (2, 'default', 'r', 'a/b', CAST('"a/b"' AS BLOB));
INSERT INTO row VALUES (3, 'default', 'r', 'm', CAST('"m"' AS BLOB));
INSERT INTO row VALUES (4, 'default', 'orphan', 'o', CAST('"o"' AS BLOB));
INSERT INTO deleted VALUES ('default', 140737488355336);
INSERT INTO deleted VALUES ('logs', 140737488355329);
INSERT INTO log VALUES (1, 'logs', 'pending', 140737488355328, 0, 3, CAST('3' AS BLOB));
INSERT INTO log VALUES (2, 'logs', 'skipped', 140737488355328, 0, 3, CAST('3' AS BLOB));
INSERT INTO log VALUES (3, 'logs', 'parked', 140737488355328, 0, 3, CAST('3' AS BLOB));
INSERT INTO log VALUES (4, 'logs', 'trimmed', 140737488355328, 2, 3, CAST('3' AS BLOB));
INSERT INTO entry VALUES (1, 0, 'a', CAST('10' AS BLOB));
INSERT INTO entry VALUES (1, 1, 'b', CAST('11' AS BLOB));
INSERT INTO entry VALUES (1, 2, 'c', CAST('12' AS BLOB));
INSERT INTO entry VALUES (2, 0, 'a', CAST('10' AS BLOB));
INSERT INTO entry VALUES (2, 1, 'b', CAST('11' AS BLOB));
INSERT INTO entry VALUES (2, 2, 'c', CAST('12' AS BLOB));
INSERT INTO entry VALUES (3, 0, 'a', CAST('10' AS BLOB));
INSERT INTO entry VALUES (3, 1, 'b', CAST('11' AS BLOB));
INSERT INTO entry VALUES (3, 2, 'c', CAST('12' AS BLOB));
INSERT INTO entry VALUES (4, 0, 'a', CAST('' AS BLOB));
INSERT INTO entry VALUES (4, 1, 'b', CAST('' AS BLOB));
INSERT INTO entry VALUES (4, 2, 'c', CAST('12' AS BLOB));
INSERT INTO log_view VALUES (1, 'logs', 'tail', NULL);
INSERT INTO mark VALUES (1, 1, 141836999983105, 0, 1, 0, 1, 1798179640276);
INSERT INTO mark VALUES (2, 1, 141836999983105, 0, 3, 1, 1, 1798179640276);
INSERT INTO mark VALUES (3, 1, 141836999983105, 0, 3, 1, 0, 1798179640277);
INSERT INTO mark VALUES (4, 1, 141836999983105, 0, 3, 0, 0, 1798179640278);
INSERT INTO left_out VALUES (2, 1, 1, 1000, 2, 'no', 0);
INSERT INTO left_out VALUES (3, 1, 1, 1000, 2, 'no', 1);
DELETE FROM sqlite_sequence;
INSERT INTO sqlite_sequence VALUES ('log_view', 1);
INSERT INTO sqlite_sequence VALUES ('log', 5);
