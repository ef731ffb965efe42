BEGIN;
SET LOCAL lock_timeout = '1s';
ALTER TABLE entry DROP CONSTRAINT outbox_only, ADD CONSTRAINT old_code_only CHECK (NOT ferried) NOT VALID;
DROP TRIGGER keep_balance ON entry;
COMMIT;
