CREATE SCHEMA goferry;
CREATE TABLE goferry.entry (
    log bigint NOT NULL,
    pos bigint NOT NULL,
    id text NOT NULL COLLATE pg_catalog."C",
    body bytea NOT NULL
);
CREATE TABLE goferry.record (
    kind text NOT NULL COLLATE pg_catalog."C",
    key text NOT NULL COLLATE pg_catalog."C",
    fence bigint NOT NULL,
    behind boolean NOT NULL,
    since timestamp with time zone DEFAULT now() NOT NULL,
    refusal text,
    body bytea NOT NULL,
    view bytea
)
WITH (autovacuum_vacuum_scale_factor='0.02', autovacuum_vacuum_threshold='1000');
ALTER TABLE ONLY goferry.record ALTER COLUMN body SET STORAGE EXTERNAL;
ALTER TABLE ONLY goferry.record ALTER COLUMN view SET STORAGE EXTERNAL;
CREATE SEQUENCE goferry.fence
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
ALTER SEQUENCE goferry.fence OWNED BY goferry.record.fence;
CREATE TABLE goferry.left_out (
    log bigint NOT NULL,
    view bigint NOT NULL,
    pos bigint NOT NULL,
    since bigint NOT NULL,
    tries integer NOT NULL,
    cause text NOT NULL,
    parked boolean NOT NULL
);
CREATE TABLE goferry.log (
    id bigint NOT NULL,
    kind text NOT NULL COLLATE pg_catalog."C",
    key text COLLATE pg_catalog."C",
    fence bigint NOT NULL,
    first bigint DEFAULT 0 NOT NULL,
    len bigint NOT NULL,
    state bytea NOT NULL
);
ALTER TABLE ONLY goferry.log ALTER COLUMN state SET STORAGE EXTERNAL;
ALTER TABLE goferry.log ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME goferry.log_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE goferry.log_view (
    id bigint NOT NULL,
    kind text NOT NULL COLLATE pg_catalog."C",
    name text COLLATE pg_catalog."C",
    next text DEFAULT ''::text COLLATE pg_catalog."C"
);
ALTER TABLE goferry.log_view ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME goferry.log_view_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE goferry.mark (
    log bigint NOT NULL,
    view bigint NOT NULL,
    fence bigint NOT NULL,
    first bigint DEFAULT 0 NOT NULL,
    shown bigint NOT NULL,
    missed integer DEFAULT 0 NOT NULL,
    behind boolean NOT NULL,
    since timestamp with time zone DEFAULT now() NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.02', autovacuum_vacuum_threshold='1000');
CREATE TABLE goferry.schema_version (
    version integer NOT NULL
);
CREATE TABLE goferry.view_row (
    kind text NOT NULL COLLATE pg_catalog."C",
    key text NOT NULL COLLATE pg_catalog."C",
    id text NOT NULL COLLATE pg_catalog."C",
    seq bigint NOT NULL,
    body bytea NOT NULL
);
CREATE SEQUENCE goferry.view_row_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
ALTER SEQUENCE goferry.view_row_seq OWNED BY goferry.view_row.seq;
INSERT INTO goferry.entry VALUES (1, 0, 'a', '\x224122');
INSERT INTO goferry.entry VALUES (1, 1, 'b', '\x224222');
INSERT INTO goferry.entry VALUES (1, 2, 'c', '\x224322');
INSERT INTO goferry.entry VALUES (2, 0, 'a', '\x224122');
INSERT INTO goferry.entry VALUES (2, 1, 'b', '\x224222');
INSERT INTO goferry.entry VALUES (2, 2, 'c', '\x224322');
INSERT INTO goferry.entry VALUES (3, 0, 'a', '\x224122');
INSERT INTO goferry.entry VALUES (3, 1, 'b', '\x224222');
INSERT INTO goferry.entry VALUES (3, 2, 'c', '\x224322');
INSERT INTO goferry.entry VALUES (4, 2, 'c', '\x224322');
INSERT INTO goferry.entry VALUES (4, 0, 'a', '\x');
INSERT INTO goferry.entry VALUES (4, 1, 'b', '\x');
INSERT INTO goferry.left_out VALUES (2, 1, 1, 1000000000000, 2, 'rejected', false);
INSERT INTO goferry.left_out VALUES (3, 1, 2, 1000000000000, 2, 'rejected', true);
INSERT INTO goferry.log OVERRIDING SYSTEM VALUE VALUES (1, 'other', 'pending', 12, 0, 3, '\x33');
INSERT INTO goferry.log OVERRIDING SYSTEM VALUE VALUES (2, 'other', 'skipped', 15, 0, 3, '\x33');
INSERT INTO goferry.log OVERRIDING SYSTEM VALUE VALUES (3, 'other', 'parked', 18, 0, 3, '\x33');
INSERT INTO goferry.log OVERRIDING SYSTEM VALUE VALUES (4, 'other', 'trimmed', 21, 2, 3, '\x33');
INSERT INTO goferry.log_view OVERRIDING SYSTEM VALUE VALUES (1, 'other', 'v', NULL);
INSERT INTO goferry.mark VALUES (1, 1, 14, 0, 1, 0, true, '2026-12-25 06:20:33.841882+00');
INSERT INTO goferry.mark VALUES (2, 1, 17, 0, 3, 1, true, '2026-12-25 06:20:33.844935+00');
INSERT INTO goferry.mark VALUES (3, 1, 20, 0, 3, 1, false, '2026-12-25 06:20:33.847657+00');
INSERT INTO goferry.mark VALUES (4, 1, 23, 0, 3, 0, false, '2026-12-25 06:20:33.849934+00');
INSERT INTO goferry.record VALUES ('default', 'projected', 2, false, '2026-12-25 06:20:33.825793+00', NULL, '\x5b312c325d', '\x32');
INSERT INTO goferry.record VALUES ('default', 'pending é', 5, true, '2026-12-25 06:20:33.829176+00', NULL, '\x5b332c345d', '\x33');
INSERT INTO goferry.record VALUES ('default', 'rows', 8, true, '2026-12-25 06:20:33.831022+00', NULL, '\x5b372c352c365d', NULL);
INSERT INTO goferry.record VALUES ('other', 'parked', 11, false, '2026-12-25 06:20:33.83257+00', '{"since":"2001-09-09T01:46:40Z","tries":2,"cause":"rejected"}', '\x5b395d', NULL);
INSERT INTO goferry.schema_version VALUES (1);
INSERT INTO goferry.view_row VALUES ('default', 'rows', '5', 2, '\x35');
INSERT INTO goferry.view_row VALUES ('default', 'rows', '7', 1, '\x37');
SELECT pg_catalog.setval('goferry.fence', 26, true);
SELECT pg_catalog.setval('goferry.log_id_seq', 5, true);
SELECT pg_catalog.setval('goferry.log_view_id_seq', 1, true);
SELECT pg_catalog.setval('goferry.view_row_seq', 2, true);
ALTER TABLE ONLY goferry.entry
    ADD CONSTRAINT entry_pkey PRIMARY KEY (log, pos);
ALTER TABLE ONLY goferry.left_out
    ADD CONSTRAINT left_out_pkey PRIMARY KEY (log, view, pos);
ALTER TABLE ONLY goferry.log
    ADD CONSTRAINT log_kind_key_key UNIQUE (kind, key);
ALTER TABLE ONLY goferry.log
    ADD CONSTRAINT log_pkey PRIMARY KEY (id);
ALTER TABLE ONLY goferry.log_view
    ADD CONSTRAINT log_view_kind_name_key UNIQUE (kind, name);
ALTER TABLE ONLY goferry.log_view
    ADD CONSTRAINT log_view_pkey PRIMARY KEY (id);
ALTER TABLE ONLY goferry.mark
    ADD CONSTRAINT mark_pkey PRIMARY KEY (log, view);
ALTER TABLE ONLY goferry.record
    ADD CONSTRAINT record_pkey PRIMARY KEY (kind, key);
ALTER TABLE ONLY goferry.view_row
    ADD CONSTRAINT view_row_pkey PRIMARY KEY (kind, key, id);
CREATE UNIQUE INDEX entry_id ON goferry.entry USING btree (log, id);
CREATE INDEX mark_behind ON goferry.mark USING btree (view, log, since) WHERE behind;
CREATE INDEX mark_parked ON goferry.mark USING btree (view, log) WHERE ((NOT behind) AND (missed > 0));
CREATE INDEX record_behind ON goferry.record USING btree (kind, key, since) WHERE behind;
CREATE INDEX record_parked ON goferry.record USING btree (kind, key) WHERE ((NOT behind) AND (refusal IS NOT NULL));
