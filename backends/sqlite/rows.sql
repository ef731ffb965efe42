-- goferry_rows has the written rows of every outbox, and of every other kind that keeps rows. It is for reading, and its columns are stable.
-- It lasts as long as the connection, and does not change the file. See docs/sql.md.
CREATE TEMP VIEW IF NOT EXISTS goferry_rows AS
SELECT
	kind, key, id, seq,
	-- This is NULL if the row is not JSON, or is nested too deeply for SQLite. json_valid alone would stop at a zero byte.
	CASE WHEN instr(body, x'00') = 0 AND json_valid(CAST(body AS TEXT)) THEN CAST(body AS TEXT) END AS data
FROM row
-- This is always true. It lets a query use the optional index for pages, which has the same condition. Without likely, the
-- planner would take it for a useful bound, and scan from the first row.
WHERE likely(seq > 0);
