-- goferry_rows has the written rows of every outbox, and of every other kind that keeps rows. goferry_states has the
-- state of each key of every outbox. Both are for reading, and their columns are stable.
-- They last as long as the connection, and do not change the file. See docs/rows.md.
CREATE TEMP VIEW IF NOT EXISTS goferry_rows AS
SELECT
	kind, key, id, seq,
	-- This is NULL if the row is not JSON, or is nested too deeply for SQLite. json_valid alone would stop at a zero byte.
	CASE WHEN instr(body, x'00') = 0 AND json_valid(CAST(body AS TEXT)) THEN CAST(body AS TEXT) END AS data
FROM row
-- This is always true. It lets a query use the optional index for pages, which has the same condition. Without likely, the
-- planner would take it for a useful bound, and scan from the first row.
WHERE likely(seq > 0);

CREATE TEMP VIEW IF NOT EXISTS goferry_states AS
SELECT
	kind, key,
	-- This is NULL unless the record is JSON, and has the fields of an outbox and no others. Each test guards those after it.
	CASE
		WHEN instr(body, x'00') > 0 OR NOT json_valid(document) THEN NULL
		WHEN json_remove(document, '$.outbox', '$.version', '$.state', '$.window', '$.order') <> '{}' THEN NULL
		WHEN json_type(document, '$.version') = 'integer' AND document ->> 'version' > 0 THEN document -> 'state'
	END AS state
FROM (SELECT kind, key, body, CAST(body AS TEXT) AS document FROM record)
-- A key that has only had rejections has no state yet.
WHERE CASE WHEN instr(body, x'00') = 0 AND json_valid(document) THEN json_type(document, '$.order.noState') IS NULL ELSE 1 END;
