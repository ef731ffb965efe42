-- Without a replica identity, a table in a publication cannot be updated.
ALTER TABLE schema_version REPLICA IDENTITY FULL;

-- Two layouts have version 1. This converts that of release 38d6b10, which had no kinds and no logs,
-- to that of 0001_store.sql. Its records get the kind in the setting goferry.legacy_kind, or 'default'.
DO $$
DECLARE
	legacy_kind text := coalesce(nullif(current_setting('goferry.legacy_kind', true), ''), 'default');
BEGIN
	IF EXISTS (SELECT FROM pg_attribute WHERE attrelid = 'record'::regclass AND attname = 'kind') THEN
		RETURN;
	END IF;

	-- A constant default fills the column without rewriting the table.
	EXECUTE format('ALTER TABLE record ADD kind text COLLATE "C" NOT NULL DEFAULT %L', legacy_kind);
	EXECUTE format('ALTER TABLE view_row ADD kind text COLLATE "C" NOT NULL DEFAULT %L', legacy_kind);
	ALTER TABLE record ALTER kind DROP DEFAULT, DROP CONSTRAINT record_pkey, ADD PRIMARY KEY (kind, key),
		ADD since timestamptz NOT NULL DEFAULT now(), ADD refusal text;
	ALTER TABLE view_row ALTER kind DROP DEFAULT, DROP CONSTRAINT view_row_pkey, ADD PRIMARY KEY (kind, key, id);
	DROP INDEX record_behind;
	CREATE INDEX record_behind ON record (kind, key, since) WHERE behind;
	CREATE INDEX record_parked ON record (kind, key) WHERE NOT behind AND refusal IS NOT NULL;

	CREATE TABLE log (
		id    bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
		kind  text COLLATE "C" NOT NULL,
		key   text COLLATE "C",
		fence bigint NOT NULL,
		first bigint NOT NULL DEFAULT 0,
		len   bigint NOT NULL,
		state bytea  NOT NULL,
		UNIQUE (kind, key)
	);
	ALTER TABLE log ALTER COLUMN state SET STORAGE EXTERNAL;

	CREATE TABLE entry (
		log  bigint NOT NULL,
		pos  bigint NOT NULL,
		id   text COLLATE "C" NOT NULL,
		body bytea  NOT NULL,
		PRIMARY KEY (log, pos)
	);
	CREATE UNIQUE INDEX entry_id ON entry (log, id);

	CREATE TABLE log_view (
		id   bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
		kind text COLLATE "C" NOT NULL,
		name text COLLATE "C",
		next text COLLATE "C" DEFAULT '',
		UNIQUE (kind, name)
	);

	CREATE TABLE mark (
		log    bigint  NOT NULL,
		view   bigint  NOT NULL,
		fence  bigint  NOT NULL,
		first  bigint  NOT NULL DEFAULT 0,
		shown  bigint  NOT NULL,
		missed integer NOT NULL DEFAULT 0,
		behind boolean NOT NULL,
		since  timestamptz NOT NULL DEFAULT now(),
		PRIMARY KEY (log, view)
	);
	CREATE INDEX mark_behind ON mark (view, log, since) WHERE behind;
	CREATE INDEX mark_parked ON mark (view, log) WHERE NOT behind AND missed > 0;
	ALTER TABLE mark SET (autovacuum_vacuum_scale_factor = 0.02, autovacuum_vacuum_threshold = 1000);

	CREATE TABLE left_out (
		log   bigint  NOT NULL,
		view  bigint  NOT NULL,
		pos   bigint  NOT NULL,
		since bigint  NOT NULL,
		tries integer NOT NULL,
		cause text    NOT NULL,
		parked boolean NOT NULL,
		PRIMARY KEY (log, view, pos)
	);
END
$$;

UPDATE schema_version SET version = 2;
