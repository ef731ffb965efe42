-- This is the optional index that outbox.Store.CreateIndex builds. See docs/rows.md.
-- Run it outside a transaction. If Config.Schema is set, replace "goferry." below. If you have partitioned
-- view_row, run it for each partition, under different names.
--
-- Keep the condition, which is true of every row. Without it, a commit may read all rows of its key.
-- An interrupted build leaves an invalid index, which IF NOT EXISTS would hide. Drop that concurrently, and try again.
CREATE INDEX CONCURRENTLY view_row_order ON goferry.view_row (kind, key, seq) WHERE seq > 0;
