BEGIN;
SET LOCAL lock_timeout = '1s';
DROP TRIGGER old_code_only ON entry;
CREATE TRIGGER outbox_only BEFORE INSERT ON entry FOR EACH ROW WHEN (NOT NEW.ferried) EXECUTE FUNCTION refuse_entry();
CREATE TRIGGER keep_balance AFTER INSERT ON entry FOR EACH ROW EXECUTE FUNCTION keep_balance();
COMMIT;
