-- This script moves the bundled rows of one kind into a table for postgres.OpenTable. It moves all rows or changes nothing, and
-- it can be repeated. docs/rows.md#moving-rows-to-a-typed-table says when to run it:
--
--     psql "$DATABASE_URL" -v kind=stock -f move_rows.sql
--
-- Adapt the three statements that are marked ADAPT. If Config.Schema is set, also replace "goferry." below. As it stands, the
-- script is for a Row with the fields At, Quantity and OnHand, and for this table:
--
--     CREATE TABLE movement (sku text, id text, at timestamptz, quantity int, on_hand int, PRIMARY KEY (sku, id));
\set ON_ERROR_STOP on
BEGIN;
SET LOCAL move_rows.kind = :'kind';

-- One statement reads and deletes, so no row is deleted unread. Rows that wait in their records stay there.
CREATE TEMP TABLE old_row (key text, id text, seq bigint, data jsonb) ON COMMIT DROP;
WITH gone AS (DELETE FROM goferry.view_row WHERE kind = :'kind' RETURNING key, id, seq, body)
INSERT INTO old_row SELECT key, id, seq, convert_from(body, 'UTF8')::jsonb FROM gone;

-- ADAPT: name each field as in the row's JSON, and cast it to the exact type of its column. A field that some rows omit does not
-- belong in has_fields. Give it its zero value with coalesce.
CREATE TEMP TABLE new_row ON COMMIT DROP AS
SELECT
	key, id, seq,
	(data ->> 'At')::timestamptz AS at,
	(data ->> 'Quantity')::int AS quantity,
	(data ->> 'OnHand')::int AS on_hand,
	data ?& ARRAY['At', 'Quantity', 'OnHand'] AS has_fields,
	data - ARRAY['At', 'Quantity', 'OnHand'] <> '{}' AS has_other_fields
FROM old_row;

DO $$
DECLARE
	bad record;
BEGIN
	IF NOT EXISTS (SELECT FROM old_row) AND NOT EXISTS (SELECT FROM goferry.record WHERE kind = current_setting('move_rows.kind')) THEN
		RAISE 'the kind has no records' USING HINT = 'Check its name and the schema.';
	END IF;

	SELECT key, id INTO bad FROM new_row WHERE NOT has_fields OR has_other_fields LIMIT 1;
	IF FOUND THEN
		RAISE 'the row % lacks a field, or has one that would be lost', bad;
	END IF;
END
$$;

-- ADAPT: if the column of the key or the ID is not text, cast it in the select list.
INSERT INTO movement (sku, id, at, quantity, on_hand)
SELECT key, id, at, quantity, on_hand FROM new_row
WHERE NOT EXISTS (SELECT FROM movement WHERE movement.sku::text = new_row.key AND movement.id::text = new_row.id)
ORDER BY seq;

-- ADAPT: keep the casts to text, which reveal a key or an ID that its column has changed.
CREATE TEMP TABLE lost_row ON COMMIT DROP AS
SELECT key, id, at, quantity, on_hand FROM new_row
EXCEPT
SELECT sku::text, id::text, at, quantity, on_hand FROM movement;

DO $$
DECLARE
	bad record;
BEGIN
	SELECT key, id INTO bad FROM lost_row LIMIT 1;
	IF FOUND THEN
		RAISE 'the row % is missing from the table, or differs there', bad
			USING HINT = 'A column or a trigger has changed it, or its ID was applied twice.';
	END IF;
END
$$;

-- If the kind already belongs to the table, a program has written these rows without OpenTable. Without the kind's claim, the
-- next OpenTable takes over the records again, including those of that program.
DELETE FROM goferry.record WHERE kind = '' AND key = :'kind';

COMMIT;
