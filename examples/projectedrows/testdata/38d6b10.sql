-- Dump of a file written by this example at release 38d6b10, killed during its outage. Do not edit.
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
INSERT INTO record VALUES ('account-1', 2, 1, CAST('{"entries":[{"id":"1-1","account":"account-1","cents":-9527},{"id":"1-0","account":"account-1","cents":-8218},{"id":"1-3","account":"account-1","cents":1806},{"id":"1-5","account":"account-1","cents":-8502}]}' AS BLOB), NULL);
INSERT INTO record VALUES ('account-0', 2, 1, CAST('{"entries":[{"id":"1-2","account":"account-0","cents":1109},{"id":"1-4","account":"account-0","cents":-7371}]}' AS BLOB), NULL);
INSERT INTO deleted VALUES (1, 0);
