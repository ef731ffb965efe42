-- This replaces a CHECK on the column ferried with the trigger of prepare.sql or adopt.sql, and lets the same code write as before.
-- If it fails, it has changed nothing. Afterwards, switch only with the adopt.sql and leave.sql of this directory.
--
-- First deploy the query and the retry schedule of switch.go to every process. A build that looks only for the constraint would
-- choose the old code, be refused, and try again until its caller gives up.
--
-- Unlike the CHECK, the trigger does not apply to a table with INHERITS: see prepare.sql.
BEGIN;
SET LOCAL lock_timeout = '1s';
LOCK TABLE entry;

CREATE FUNCTION refuse_entry() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	-- With this code an importer waits for the switch. The default code would blame the input. switch.go looks at the name.
	RAISE 'the trigger % refuses entries of this code', TG_NAME USING ERRCODE = '55000', CONSTRAINT = TG_NAME;
END $$;

DO $$
BEGIN
	IF EXISTS (SELECT FROM pg_constraint WHERE conrelid = 'entry'::regclass AND conname = 'outbox_only') THEN
		ALTER TABLE entry DROP CONSTRAINT outbox_only;
		CREATE TRIGGER outbox_only BEFORE INSERT ON entry FOR EACH ROW WHEN (NOT NEW.ferried) EXECUTE FUNCTION refuse_entry();
	ELSE
		ALTER TABLE entry DROP CONSTRAINT old_code_only;
		CREATE TRIGGER old_code_only BEFORE INSERT ON entry FOR EACH ROW WHEN (NEW.ferried) EXECUTE FUNCTION refuse_entry();
	END IF;
END $$;

COMMIT;
