-- Run this before you deploy the outbox. It neither reads nor rewrites the rows.
--
-- Like adopt.sql and leave.sql, it locks the table. If a long transaction holds that, queries wait for a second, and the script
-- fails without effect. Run it again. A partitioned table needs PostgreSQL 13 or later.
--
-- Partitions get the triggers of their table, but a table with INHERITS does not. If the old code inserts into such a table
-- directly, create and drop each trigger there too, in the same transactions.
BEGIN;
SET LOCAL lock_timeout = '1s';

-- Only the outbox sets ferried, so a trigger can decide which code may insert. A CHECK would also refuse updates of the other
-- code's entries, including those of ON DELETE SET NULL.
ALTER TABLE entry ADD COLUMN ferried boolean NOT NULL DEFAULT false;

CREATE FUNCTION refuse_entry() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	-- With this code an importer waits for the switch. The default code would blame the input. switch.go looks at the name.
	RAISE 'the trigger % refuses entries of this code', TG_NAME USING ERRCODE = '55000', CONSTRAINT = TG_NAME;
END $$;

CREATE TRIGGER old_code_only BEFORE INSERT ON entry FOR EACH ROW WHEN (NEW.ferried) EXECUTE FUNCTION refuse_entry();

-- Keeps account.balance current, and refuses an entry that was decided on another balance. That blames no input, and
-- other accounts carry on. A rejection writes nothing, so it still follows the wrong state.
--
-- It also refuses a "declined" entry, unless that has zero cents.
CREATE FUNCTION keep_balance() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	UPDATE account SET balance = NEW.balance WHERE id = NEW.account AND balance = NEW.balance - NEW.cents;
	IF NOT FOUND THEN
		-- With this code the batch is retried. The default code would blame the input.
		RAISE 'the state differs from account.balance' USING ERRCODE = '55000';
	END IF;
	RETURN NULL;
END $$;

COMMIT;
