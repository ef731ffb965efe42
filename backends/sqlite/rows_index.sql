-- This is the optional index that outbox.Store.CreateIndex builds. Nothing else can write meanwhile. See docs/rows.md.
-- Keep the condition, which is true of every row. It hides the index from all statements but those of pages.
CREATE INDEX goferry_row_order ON row (kind, key, seq) WHERE seq > 0;
