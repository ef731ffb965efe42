-- This hands the table back to the old code. If you have disabled a trigger for the switch, enable it before the COMMIT.
BEGIN;
SET LOCAL lock_timeout = '1s';
DROP TRIGGER outbox_only ON entry;
CREATE TRIGGER old_code_only BEFORE INSERT ON entry FOR EACH ROW WHEN (NEW.ferried) EXECUTE FUNCTION refuse_entry();
DROP TRIGGER keep_balance ON entry;
COMMIT;
