-- Processes of the previous release keep running, so the new columns have defaults, and names that
-- none of its statements uses.

-- The age of the logs that an unfinished registration has not reached.
ALTER TABLE log_view ADD registered timestamptz NOT NULL DEFAULT now();

-- Why the view cannot get past the offset stall_at. It applies only while that equals shown, so
-- advancing the checkpoint need not clear it.
ALTER TABLE mark ADD stall text NOT NULL DEFAULT '', ADD stall_at bigint NOT NULL DEFAULT 0;

UPDATE schema_version SET version = 3;
