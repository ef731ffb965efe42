-- goferry_events has a row for each stored event of every service. It is for reading, and its columns are stable.
-- It lasts as long as the connection, and does not change the file. See docs/service/sql.md.
-- A NUL in an event aborts no query, but ->> may end a text there.
CREATE TEMP VIEW IF NOT EXISTS goferry_events AS
SELECT
	service, entry.key, pos AS entry_offset, event.key AS event_index,
	strftime('%Y-%m-%dT%H:%M:%S', micros / 1000000, 'unixepoch') || printf('.%06dZ', micros % 1000000) AS time,
	entry.id,
	CASE WHEN event.value <> '{}' THEN coalesce(event.value ->> 'type', '') END AS name,
	event.value -> 'data' AS data
FROM (
	SELECT
		log.kind AS service, log.key, entry.pos, entry.id, CAST(entry.body AS TEXT) AS body,
		CAST(substr(CAST(entry.body AS TEXT), 9, 20) AS INTEGER) AS micros -- Every entry starts with {"time":
	FROM log
	JOIN entry ON entry.log = log.id AND entry.pos >= log.first
	WHERE log.key IS NOT NULL AND CAST(substr(log.state, 1, 48) AS TEXT) GLOB '{"version":*,"state":*' -- It is a service's.
) AS entry,
-- SQLite parses 1,000 levels of nesting. A deeper entry becomes one row without a name and data.
json_each(CASE WHEN json_valid(body) THEN body ELSE '{"events":[{}]}' END, '$.events') AS event;
