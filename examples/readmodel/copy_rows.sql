-- This script copies the rows that outbox.OnEngine has written into the table line. The package comment says when to run it:
--
--     psql "$DATABASE_URL" -v kind=accounts -f copy_rows.sql
--
-- It copies all rows or none, because the posting of a missing line would be booked again. It can be repeated.
\set ON_ERROR_STOP on
BEGIN;

CREATE TEMP TABLE old_line ON COMMIT DROP AS
SELECT
    key AS account,
    id,
    (data ->> 'number')::bigint AS number,
    (data ->> 'at')::timestamptz AS booked_at,
    (data ->> 'cents')::bigint AS cents,
    (data ->> 'balance')::bigint AS balance,
    data ->> 'memo' AS memo
FROM (
    SELECT key, id, data FROM goferry_rows WHERE kind = :'kind'
    OFFSET 0 -- The view converts each row once, not for each column.
) AS stored;

DO $$
DECLARE
    bad record;
BEGIN
    IF NOT EXISTS (SELECT FROM old_line) THEN
        RAISE 'the kind has no rows' USING HINT = 'Check its name, and the schema in rows.sql.';
    END IF;

    -- A whole row IS NOT NULL if none of its columns is NULL.
    SELECT account, id INTO bad FROM old_line WHERE NOT (old_line IS NOT NULL) LIMIT 1;
    IF FOUND THEN
        RAISE 'the row % is not JSON, or lacks a field', bad;
    END IF;

    -- This is maxName in request.go.
    SELECT account, id INTO bad FROM old_line WHERE greatest(octet_length(account), octet_length(id)) > 1300 LIMIT 1;
    IF FOUND THEN
        RAISE 'the row % has a name that is too long for Find', bad;
    END IF;

    SELECT account, id INTO bad FROM old_line JOIN line USING (account, id) WHERE old_line.number <> line.number LIMIT 1;
    IF FOUND THEN
        RAISE 'the row % has a line with another number, so its ID was booked twice', bad;
    END IF;
END
$$;

INSERT INTO line (account, id, number, booked_at, cents, balance, memo)
SELECT * FROM old_line
WHERE NOT EXISTS (SELECT FROM erased_account WHERE account = old_line.account)
ON CONFLICT (account, id) DO NOTHING;

COMMIT;
