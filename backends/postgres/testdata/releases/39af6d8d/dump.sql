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
INSERT INTO goferry.entry VALUES (1, 0, 'first', '\x7b2274696d65223a313438323937303631333932323536382c22636f6d6d616e64223a7b2264617461223a317d2c226576656e7473223a5b7b2264617461223a317d5d7d');
INSERT INTO goferry.entry VALUES (1, 1, 'during 0', '\x7b2274696d65223a313438323937303631343430353339332c22636f6d6d616e64223a7b2264617461223a317d2c226576656e7473223a5b7b2264617461223a317d5d7d');
INSERT INTO goferry.entry VALUES (1, 2, 'during 1', '\x7b2274696d65223a313438323937303631343838393033322c22636f6d6d616e64223a7b2264617461223a317d2c226576656e7473223a5b7b2264617461223a317d5d7d');
INSERT INTO goferry.entry VALUES (1, 3, 'later', '\x7b2274696d65223a313438323937303631343932313933302c22636f6d6d616e64223a7b2264617461223a317d2c226576656e7473223a5b7b2264617461223a317d5d7d');
INSERT INTO goferry.entry VALUES (1, 4, 'last', '\x7b2274696d65223a313438323937303631343932383037302c22636f6d6d616e64223a7b2264617461223a317d2c226576656e7473223a5b7b2264617461223a317d5d7d');
INSERT INTO goferry.entry VALUES (2, 0, 'first', '\x7b2274696d65223a313438323937303631343935393635362c22636f6d6d616e64223a7b2264617461223a317d2c226576656e7473223a5b7b2264617461223a317d5d7d');
INSERT INTO goferry.entry VALUES (2, 1, 'during 0', '\x7b2274696d65223a313438323937303631353432383335362c22636f6d6d616e64223a7b2264617461223a317d2c226576656e7473223a5b7b2264617461223a317d5d7d');
INSERT INTO goferry.entry VALUES (2, 2, 'during 1', '\x7b2274696d65223a313438323937303631353931323238382c22636f6d6d616e64223a7b2264617461223a317d2c226576656e7473223a5b7b2264617461223a317d5d7d');
INSERT INTO goferry.entry VALUES (2, 3, 'later', '\x7b2274696d65223a313438323937303631353935363533392c22636f6d6d616e64223a7b2264617461223a317d2c226576656e7473223a5b7b2264617461223a317d5d7d');
INSERT INTO goferry.entry VALUES (2, 4, 'last', '\x7b2274696d65223a313438323937303631353936333833352c22636f6d6d616e64223a7b2264617461223a317d2c226576656e7473223a5b7b2264617461223a317d5d7d');
INSERT INTO goferry.entry VALUES (4, 0, 'first', '\x7b2274696d65223a313438323937303631363030353335322c22636f6d6d616e64223a7b2264617461223a317d2c226576656e7473223a5b7b2264617461223a317d5d7d');
INSERT INTO goferry.entry VALUES (3, 1, '1', '\x7b2274696d65223a313438323937303631363031323033337d');
INSERT INTO goferry.log OVERRIDING SYSTEM VALUE VALUES (1, 'offered', 'busy', 9, 0, 5, '\x7b2276657273696f6e223a302c227374617465223a357d');
INSERT INTO goferry.log OVERRIDING SYSTEM VALUE VALUES (2, 'taken', 'busy', 18, 0, 5, '\x7b2276657273696f6e223a302c227374617465223a357d');
INSERT INTO goferry.log OVERRIDING SYSTEM VALUE VALUES (4, 'visits', 'visitor', 21, 0, 1, '\x7b2276657273696f6e223a302c227374617465223a317d');
INSERT INTO goferry.log OVERRIDING SYSTEM VALUE VALUES (3, 'goferry.retention', 'visits', 22, 1, 2, '\x7b2276657273696f6e223a302c227374617465223a7b22637572736f72223a22222c22626567616e223a22323031362d31322d32395430303a31363a35362e3030313834313531315a222c2272656e65776564223a22303030312d30312d30315430303a30303a30305a222c22696e74657276616c223a333630303030303030303030302c226578616d696e6564223a7b22656e7472696573223a313438323934313831363030313834312c22696473223a313438323934313831363030313834317d2c226661696c696e67223a7b226b657973223a302c226669727374223a22227d7d7d');
INSERT INTO goferry.log_view OVERRIDING SYSTEM VALUE VALUES (1, 'offered', 'mail', NULL, '2026-12-30 00:16:53.843214+00');
INSERT INTO goferry.log_view OVERRIDING SYSTEM VALUE VALUES (2, 'taken', 'mail', NULL, '2026-12-30 00:16:54.931823+00');
INSERT INTO goferry.mark VALUES (1, 1, 7, 0, 2, 0, true, '2026-12-30 00:16:54.436401+00', '(no failure) a closing process offers the key to the others', 2);
INSERT INTO goferry.mark VALUES (2, 2, 19, 0, 2, 0, true, '2026-12-30 00:16:55.45939+00', '(no failure) a process has taken the key over', 2);
INSERT INTO goferry.schema_version VALUES (3);
SELECT pg_catalog.setval('goferry.fence', 22, true);
SELECT pg_catalog.setval('goferry.log_id_seq', 4, true);
SELECT pg_catalog.setval('goferry.log_view_id_seq', 2, true);
SELECT pg_catalog.setval('goferry.view_row_seq', 1, false);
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
