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
CREATE TABLE public.movement (
    sku text NOT NULL,
    id text NOT NULL,
    at timestamp with time zone,
    quantity integer,
    on_hand integer
);
INSERT INTO goferry.record VALUES ('stock', 'moved', 3, false, '2027-01-01 13:17:15.691494+00', NULL, '\x7b22726f7773496e5461626c65223a747275652c226f7574626f78223a5b7b226964223a2261222c22726f77223a7b224174223a22323032362d30332d30345430353a30363a30372e3030303030385a222c225175616e74697479223a352c224f6e48616e64223a357d7d2c7b226964223a2262222c22726f77223a7b224174223a22323032362d30332d30345430353a30363a30372e3030303030385a222c225175616e74697479223a352c224f6e48616e64223a31307d7d5d2c2276657273696f6e223a312c227374617465223a31307d', NULL);
INSERT INTO goferry.record VALUES ('', 'stock', 4, false, '2027-01-01 13:17:15.694008+00', NULL, '\x7b227461626c65223a227075626c69632e6d6f76656d656e74227d', NULL);
INSERT INTO goferry.record VALUES ('stock', 'settled', 6, false, '2027-01-01 13:17:15.699668+00', NULL, '\x7b22726f7773496e5461626c65223a747275652c226f7574626f78223a5b7b226964223a2261222c22726f77223a7b224174223a22323032362d30332d30345430353a30363a30372e3030303030385a222c225175616e74697479223a352c224f6e48616e64223a357d7d2c7b226964223a2262222c22726f77223a7b224174223a22323032362d30332d30345430353a30363a30372e3030303030385a222c225175616e74697479223a352c224f6e48616e64223a31307d7d5d2c2276657273696f6e223a312c227374617465223a31307d', NULL);
INSERT INTO goferry.record VALUES ('stock', 'through', 7, false, '2027-01-01 13:17:15.70644+00', NULL, '\x7b22726f7773496e5461626c65223a747275652c2276657273696f6e223a312c227374617465223a31307d', NULL);
INSERT INTO goferry.record VALUES ('stock', 'window', 8, false, '2027-01-01 13:17:15.712628+00', NULL, '\x7b22726f7773496e5461626c65223a747275652c2276657273696f6e223a312c227374617465223a31302c2277696e646f77223a7b22696473223a5b2261222c2262225d2c226f757470757473223a5b7b224174223a22323032362d30332d30345430353a30363a30372e3030303030385a222c225175616e74697479223a352c224f6e48616e64223a357d2c7b224174223a22323032362d30332d30345430353a30363a30372e3030303030385a222c225175616e74697479223a352c224f6e48616e64223a31307d5d7d7d', NULL);
INSERT INTO goferry.record VALUES ('stock', 'waiting', 10, true, '2027-01-01 13:17:15.719586+00', NULL, '\x7b22726f7773496e5461626c65223a747275652c226f7574626f78223a5b7b226964223a2262222c22726f77223a7b224174223a22323032362d30332d30345430353a30363a30372e3030303030385a222c225175616e74697479223a352c224f6e48616e64223a31307d7d5d2c2276657273696f6e223a322c227374617465223a31307d', NULL);
INSERT INTO goferry.schema_version VALUES (3);
INSERT INTO public.movement VALUES ('moved', 'a', '2026-03-04 05:06:07.000008+00', 5, 5);
INSERT INTO public.movement VALUES ('moved', 'b', '2026-03-04 05:06:07.000008+00', 5, 10);
INSERT INTO public.movement VALUES ('settled', 'a', '2026-03-04 05:06:07.000008+00', 5, 5);
INSERT INTO public.movement VALUES ('settled', 'b', '2026-03-04 05:06:07.000008+00', 5, 10);
INSERT INTO public.movement VALUES ('through', 'a', '2026-03-04 05:06:07.000008+00', 5, 5);
INSERT INTO public.movement VALUES ('through', 'b', '2026-03-04 05:06:07.000008+00', 5, 10);
INSERT INTO public.movement VALUES ('window', 'a', '2026-03-04 05:06:07.000008+00', 5, 5);
INSERT INTO public.movement VALUES ('window', 'b', '2026-03-04 05:06:07.000008+00', 5, 10);
INSERT INTO public.movement VALUES ('waiting', 'a', '2026-03-04 05:06:07.000008+00', 5, 5);
SELECT pg_catalog.setval('goferry.fence', 10, true);
SELECT pg_catalog.setval('goferry.log_id_seq', 1, false);
SELECT pg_catalog.setval('goferry.log_view_id_seq', 1, false);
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
ALTER TABLE ONLY public.movement
    ADD CONSTRAINT movement_pkey PRIMARY KEY (sku, id);
CREATE UNIQUE INDEX entry_id ON goferry.entry USING btree (log, id);
CREATE INDEX mark_behind ON goferry.mark USING btree (view, log, since) WHERE behind;
CREATE INDEX mark_parked ON goferry.mark USING btree (view, log) WHERE ((NOT behind) AND (missed > 0));
CREATE INDEX record_behind ON goferry.record USING btree (kind, key, since) WHERE behind;
CREATE INDEX record_parked ON goferry.record USING btree (kind, key) WHERE ((NOT behind) AND (refusal IS NOT NULL));
