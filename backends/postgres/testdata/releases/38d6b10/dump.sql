CREATE SCHEMA goferry;
CREATE TABLE goferry.record (
    key text NOT NULL COLLATE pg_catalog."C",
    fence bigint NOT NULL,
    behind boolean NOT NULL,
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
CREATE TABLE goferry.schema_version (
    version integer NOT NULL
);
CREATE TABLE goferry.view_row (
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
INSERT INTO goferry.record VALUES ('projected', 2, false, '\x5b312c325d', '\x32');
INSERT INTO goferry.record VALUES ('pending é', 5, true, '\x5b332c345d', '\x33');
INSERT INTO goferry.record VALUES ('rows', 8, true, '\x5b372c352c365d', NULL);
INSERT INTO goferry.schema_version VALUES (1);
INSERT INTO goferry.view_row VALUES ('rows', '5', 2, '\x35');
INSERT INTO goferry.view_row VALUES ('rows', '7', 1, '\x37');
SELECT pg_catalog.setval('goferry.fence', 9, true);
SELECT pg_catalog.setval('goferry.view_row_seq', 2, true);
ALTER TABLE ONLY goferry.record
    ADD CONSTRAINT record_pkey PRIMARY KEY (key);
ALTER TABLE ONLY goferry.view_row
    ADD CONSTRAINT view_row_pkey PRIMARY KEY (key, id);
CREATE INDEX record_behind ON goferry.record USING btree (key) WHERE behind;
