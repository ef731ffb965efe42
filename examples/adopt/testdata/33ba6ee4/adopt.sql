BEGIN;
SET LOCAL lock_timeout = '1s';
ALTER TABLE entry DROP CONSTRAINT old_code_only, ADD CONSTRAINT outbox_only CHECK (ferried) NOT VALID;
CREATE TRIGGER keep_balance AFTER INSERT ON entry FOR EACH ROW EXECUTE FUNCTION keep_balance();
COMMIT;
