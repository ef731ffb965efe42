-- Processes of the previous release keep running, so the new columns have defaults, and names that
-- none of its statements uses.

-- Every commit updates a row of each of these tables. With room on its page, that writes no index
-- entry. An operator's own setting is kept. This comes first because it does not block writes.
DO $$
DECLARE
	updated regclass;
BEGIN
	FOR updated IN SELECT oid FROM pg_class
		WHERE oid IN ('log'::regclass, 'mark'::regclass) AND coalesce(reloptions::text, '') NOT LIKE '%fillfactor=%'
	LOOP
		EXECUTE format('ALTER TABLE %s SET (fillfactor = 85)', updated);
	END LOOP;
END
$$;

-- The age of the logs that an unfinished registration has not reached.
ALTER TABLE log_view ADD registered timestamptz NOT NULL DEFAULT now();

-- Why the view cannot get past the offset stall_at. It applies only while that equals shown, so
-- advancing the checkpoint need not clear it.
ALTER TABLE mark ADD stall text NOT NULL DEFAULT '', ADD stall_at bigint NOT NULL DEFAULT 0;

UPDATE schema_version SET version = 3;
