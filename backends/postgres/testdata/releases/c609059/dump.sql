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
)
WITH (fillfactor='85');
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
    next text DEFAULT ''::text COLLATE pg_catalog."C",
    registered timestamp with time zone DEFAULT now() NOT NULL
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
    since timestamp with time zone DEFAULT now() NOT NULL,
    stall text DEFAULT ''::text NOT NULL,
    stall_at bigint DEFAULT 0 NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.02', autovacuum_vacuum_threshold='1000', fillfactor='85');
CREATE TABLE goferry.schema_version (
    version integer NOT NULL
);
ALTER TABLE ONLY goferry.schema_version REPLICA IDENTITY FULL;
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
INSERT INTO goferry.entry VALUES (1, 0, 'in', '\x7b2274696d65223a313739383233333132383035373232372c22636f6d6d616e64223a7b2264617461223a7b2243656e7473223a3130307d7d2c226576656e7473223a5b7b2264617461223a7b2243656e7473223a3130307d7d5d7d');
INSERT INTO goferry.entry VALUES (1, 1, 'too much', '\x7b2274696d65223a313739383233333132383039303037322c22636f6d6d616e64223a7b2264617461223a7b2243656e7473223a2d3530307d7d2c2272656a656374696f6e223a22696e73756666696369656e742066756e6473227d');
INSERT INTO goferry.entry VALUES (2, 2, '2', '\x7b2274696d65223a313739383233333132383138393534372c22636f6d6d616e64223a7b2264617461223a7b2243656e7473223a377d7d2c226576656e7473223a5b7b2264617461223a7b2243656e7473223a377d7d5d7d');
INSERT INTO goferry.entry VALUES (2, 0, '0', '\x');
INSERT INTO goferry.entry VALUES (2, 1, '1', '\x');
INSERT INTO goferry.entry VALUES (1, 2, 'out', '\x7b2274696d65223a313739383233333132383237333133312c22636f6d6d616e64223a7b2264617461223a7b2243656e7473223a2d33302c22546f223a22626f62227d7d2c226576656e7473223a5b7b2264617461223a7b2243656e7473223a2d33302c22546f223a22626f62227d7d5d2c226d65737361676573223a5b7b22746f223a22626f62222c22636f6d6d616e64223a7b2264617461223a7b2243656e7473223a33307d7d7d5d7d');
INSERT INTO goferry.entry VALUES (3, 0, 'in', '\x7b2274696d65223a313739383233333132383238363435382c22636f6d6d616e64223a7b2264617461223a7b2243656e7473223a357d7d2c226576656e7473223a5b7b2264617461223a7b2243656e7473223a357d7d5d7d');
INSERT INTO goferry.log OVERRIDING SYSTEM VALUE VALUES (2, 'bank', 'bob', 26, 2, 3, '\x7b2276657273696f6e223a302c227374617465223a32317d');
INSERT INTO goferry.log OVERRIDING SYSTEM VALUE VALUES (1, 'bank', 'alice', 31, 0, 3, '\x7b2276657273696f6e223a312c227374617465223a37302c2270726576696f7573223a7b2276657273696f6e223a302c226f6666736574223a322c227374617465223a3130307d7d');
INSERT INTO goferry.log OVERRIDING SYSTEM VALUE VALUES (3, 'bank', 'carol', 33, 0, 1, '\x7b2276657273696f6e223a312c227374617465223a357d');
INSERT INTO goferry.log_view OVERRIDING SYSTEM VALUE VALUES (1, 'bank', 'goferry:messages', NULL, '2026-12-25 21:12:07.96204+00');
INSERT INTO goferry.log_view OVERRIDING SYSTEM VALUE VALUES (2, 'bank', 'mail', NULL, '2026-12-25 21:12:07.996186+00');
INSERT INTO goferry.mark VALUES (2, 2, 29, 0, 3, 0, false, '2026-12-25 21:12:08.209627+00', '', 0);
INSERT INTO goferry.mark VALUES (2, 1, 30, 0, 3, 0, false, '2026-12-25 21:12:08.214943+00', '', 0);
INSERT INTO goferry.mark VALUES (1, 2, 32, 0, 3, 0, false, '2026-12-25 21:12:08.28657+00', '', 0);
INSERT INTO goferry.mark VALUES (1, 1, 36, 0, 2, 0, true, '2026-12-25 21:12:08.273219+00', 'message to "bob": ferry: not written: fold: read "bob" (attempts: 1): goferry: the state of a trimmed log has another version: set Definition.Migrate to convert the state from version 0 to 1', 2);
INSERT INTO goferry.mark VALUES (3, 1, 37, 0, 1, 0, false, '2026-12-25 21:12:08.301828+00', '', 0);
INSERT INTO goferry.mark VALUES (3, 2, 38, 0, 0, 0, true, '2026-12-25 21:12:08.290055+00', 'the mailbox is full', 0);
INSERT INTO goferry.record VALUES ('default', 'done/é', 2, false, '2026-12-25 21:12:07.840259+00', NULL, '\x5b2261222c2262225d', '\x22612b6222');
INSERT INTO goferry.record VALUES ('default', 'stale', 5, true, '2026-12-25 21:12:07.873134+00', NULL, '\x5b2261222c2262225d', '\x226122');
INSERT INTO goferry.record VALUES ('default', 'r', 6, true, '2026-12-25 21:12:07.880474+00', NULL, '\x5b227a222c22612f62222c226d222c226c617465225d', NULL);
INSERT INTO goferry.record VALUES ('default', 'new', 8, true, '2026-12-25 21:12:07.90889+00', '{"since":"1970-01-01T00:00:01Z","tries":2,"cause":"no"}', '\x5b2261225d', NULL);
INSERT INTO goferry.record VALUES ('default', 'parked', 10, false, '2026-12-25 21:12:07.928639+00', '{"since":"1970-01-01T00:00:01Z","tries":2,"cause":"no"}', '\x5b2261225d', NULL);
INSERT INTO goferry.schema_version VALUES (3);
INSERT INTO goferry.view_row VALUES ('default', 'r', 'a/b', 2, '\x22612f6222');
INSERT INTO goferry.view_row VALUES ('default', 'r', 'm', 3, '\x226d22');
INSERT INTO goferry.view_row VALUES ('default', 'r', 'z', 1, '\x227a22');
INSERT INTO goferry.view_row VALUES ('default', 'orphan', 'o', 4, '\x226f22');
SELECT pg_catalog.setval('goferry.fence', 38, true);
SELECT pg_catalog.setval('goferry.log_id_seq', 3, true);
SELECT pg_catalog.setval('goferry.log_view_id_seq', 2, true);
SELECT pg_catalog.setval('goferry.view_row_seq', 4, true);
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
