-- goferry_events has a row for each stored event of every service. It is for reading, and its columns are stable.
-- If Config.Schema is set, replace "goferry." below. See docs/sql.md.
CREATE OR REPLACE VIEW goferry_events AS
SELECT
	log.kind AS service,
	log.key,
	entry.pos AS entry_offset,
	event.number - 1 AS event_index,
	timestamptz 'epoch' + (parsed.body ->> 'time')::bigint * interval '1 microsecond' AS time,
	entry.id,
	coalesce(event.value ->> 'type', '') AS name,
	event.value -> 'data' AS data
FROM goferry.log
JOIN goferry.entry ON entry.log = log.id AND entry.pos >= log.first
CROSS JOIN LATERAL (
	-- Trimmed entries and the logs of pipelines may hold anything. Only CASE is sure to skip them before they
	-- are parsed. A json.RawMessage can hold bytes that are not UTF-8, and such an entry is read as Latin-1.
	SELECT CASE
		WHEN entry.pos < log.first OR substring(log.state FOR 48) NOT LIKE '{"version":%,"state":%' THEN NULL
		WHEN convert_from(entry.body, 'LATIN1') ~ ('^(?:[\x01-\x7f]|(?:[\xc2-\xdf]|\xe0[\xa0-\xbf]|\xed[\x80-\x9f]|'
			'(?:[\xe1-\xec\xee\xef]|\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf])[\x80-\xbf])*$')
		THEN convert_from(entry.body, 'UTF8')
		ELSE convert_from(entry.body, 'LATIN1')
	END AS body
) AS decoded
CROSS JOIN LATERAL (
	-- PostgreSQL has no NUL and no lone surrogate, so both become U+FFFD. Escaped backslashes are respelled
	-- first, to keep them out of that.
	SELECT regexp_replace(
		replace(decoded.body, '\\', '\u005c'),
		'\\u0000|\\ud[89ab]..(?!\\ud[c-f])|(?<!\\ud[89ab]..)\\ud[c-f]..', '\\ufffd', 'gi'
	)::json AS body
	OFFSET 0 -- It is parsed once, not for each column.
) AS parsed
CROSS JOIN LATERAL json_array_elements(parsed.body -> 'events') WITH ORDINALITY AS event (value, number)
WHERE log.key IS NOT NULL;
