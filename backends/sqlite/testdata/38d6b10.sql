-- Dump of a file written through the API of release 38d6b10. Do not edit.
PRAGMA application_id = 1735353970;
PRAGMA user_version = 1;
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
INSERT INTO record VALUES ('done/é', 2, 0, CAST('["a","b"]' AS BLOB), CAST('"a+b"' AS BLOB));
INSERT INTO record VALUES ('stale', 3, 1, CAST('["a","b"]' AS BLOB), CAST('"a"' AS BLOB));
INSERT INTO record VALUES ('new', 1, 1, CAST('["a"]' AS BLOB), NULL);
INSERT INTO record VALUES ('r', 5, 1, CAST('["z","a/b","m","late"]' AS BLOB), NULL);
INSERT INTO row VALUES (1, 'r', 'z', CAST('"z"' AS BLOB));
INSERT INTO row VALUES (2, 'r', 'a/b', CAST('"a/b"' AS BLOB));
INSERT INTO row VALUES (3, 'r', 'm', CAST('"m"' AS BLOB));
INSERT INTO row VALUES (4, 'orphan', 'o', CAST('"o"' AS BLOB));
INSERT INTO deleted VALUES (1, 9);
