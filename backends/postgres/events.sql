-- goferry_events has a row for each stored event of every service. It is for reading, and its columns are stable.
-- Run this file in one transaction. If Config.Schema is set, replace "goferry." below. See docs/service/sql.md.
--
-- A reader needs rights on tables that also hold states and commands. If a role may see only events, give it a function instead:
--
--     BEGIN;
--     CREATE FUNCTION events_of(service text, key text) RETURNS SETOF goferry_events
--     LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
--     AS 'SELECT * FROM public.goferry_events WHERE service = $1 AND key = $2';
--     REVOKE EXECUTE ON FUNCTION events_of FROM PUBLIC;
--     GRANT EXECUTE ON FUNCTION events_of TO support;
--     COMMIT;

-- An older view of this name read the tables with its owner's rights. This stops before a reader of that view loses access.
DO $$
DECLARE
	readers text;
BEGIN
	WITH RECURSIVE views (oid) AS (
		SELECT to_regclass('goferry_events')::oid WHERE to_regproc('goferry_events_entries') IS NULL
		UNION -- The views on top of it.
		SELECT ev_class FROM views
		JOIN pg_depend ON refclassid = 'pg_class'::regclass AND refobjid = views.oid AND classid = 'pg_rewrite'::regclass
		JOIN pg_rewrite ON pg_rewrite.oid = objid
		JOIN pg_class ON pg_class.oid = ev_class AND relkind = 'v'
	)
	SELECT string_agg(DISTINCT rolname::text, ', ') INTO readers
	FROM views, pg_roles AS reader, pg_class AS source
	WHERE source.oid IN ('goferry.log'::regclass, 'goferry.entry'::regclass) AND rolname !~ '^pg_'
		AND has_any_column_privilege(reader.oid, views.oid, 'SELECT')
		AND NOT (has_schema_privilege(reader.oid, source.relnamespace, 'USAGE') AND has_table_privilege(reader.oid, source.oid, 'SELECT'));

	IF readers IS NOT NULL THEN
		RAISE 'these roles could no longer read goferry_events: %', readers
		USING HINT = 'Grant them USAGE on the schema and SELECT on its tables log and entry, or revoke their SELECT on this view and on those that use it.';
	END IF;
END
$$;

-- Only this function names the tables. PostgreSQL records no dependency for a body that is a string, so a restore can drop the
-- tables and a migration can alter them. The planner inlines the function, unless it gets SECURITY DEFINER, STRICT or a SET clause.
CREATE OR REPLACE FUNCTION goferry_events_entries()
RETURNS TABLE (service text, key text, pos bigint, id text, body bytea)
LANGUAGE sql STABLE AS $$
	-- Trimmed entries and the logs of pipelines may hold anything. Only CASE is sure to skip them before they are parsed.
	SELECT log.kind, log.key, entry.pos, entry.id,
		CASE WHEN entry.pos >= log.first AND substring(log.state FOR 48) LIKE '{"version":%,"state":%' THEN entry.body END
	FROM goferry.log
	JOIN goferry.entry ON entry.log = log.id AND entry.pos >= log.first
	WHERE log.key IS NOT NULL
$$;

-- This converts JSON from UTF-8 to another database encoding. A character that has no equivalent there becomes a question mark,
-- also if it is escaped, because the JSON operators would fail on it.
CREATE OR REPLACE FUNCTION goferry_events_recode(body bytea) RETURNS text
LANGUAGE plpgsql STABLE STRICT SET standard_conforming_strings = on AS $$
DECLARE
	-- encode writes each byte above 127 in octal, and doubles each backslash. This undoes the doubling, and respells
	-- JSON's escaped backslashes, so that every backslash begins an escape.
	escaped text := replace(replace(encode(body, 'escape'), '\\\\', '\u005c'), '\\', '\');
	part text;
	parts text[] := '{}';
BEGIN
	FOR part IN
		SELECT (regexp_matches(escaped, '\\ud[89ab]..\\ud[c-f]..|\\u....|\\[23]..(?:\\2..)*|\\.|[^\\]+', 'gi'))[1]
	LOOP
		-- Each character is converted back as a test, because some conversions give bytes that are invalid in their own encoding.
		BEGIN
			IF part ~ '^\\u' THEN
				PERFORM convert_to(('"' || part || '"')::json #>> '{}', 'UTF8');
			ELSIF part ~ '^\\[23]' THEN
				part := replace(convert_from(decode(part, 'escape'), 'UTF8'), '\', '\u005c'); -- A yen sign may become a backslash.
				PERFORM convert_to(part, 'UTF8');
			END IF;
		EXCEPTION WHEN data_exception OR feature_not_supported OR undefined_function THEN
			part := '?';
		END;

		parts := parts || part;
	END LOOP;

	RETURN array_to_string(parts, '');
END
$$;

CREATE OR REPLACE VIEW goferry_events AS
SELECT
	entry.service COLLATE "C" AS service,
	entry.key COLLATE "C" AS key,
	entry.pos AS entry_offset,
	event.number - 1 AS event_index,
	timestamptz 'epoch' + (parsed.body ->> 'time')::bigint * interval '1 microsecond' AS time,
	entry.id COLLATE "C" AS id,
	coalesce(event.value ->> 'type', '') AS name,
	event.value -> 'data' AS data
FROM goferry_events_entries() AS entry
CROSS JOIN LATERAL (
	-- A json.RawMessage can hold bytes that are not UTF-8, and such an entry is read as Latin-1.
	SELECT CASE
		WHEN getdatabaseencoding() <> 'UTF8' THEN goferry_events_recode(entry.body)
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
CROSS JOIN LATERAL json_array_elements(parsed.body -> 'events') WITH ORDINALITY AS event (value, number);
