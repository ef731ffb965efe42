-- Run this before you deploy the outbox. It neither reads nor rewrites the rows.
BEGIN;
SET LOCAL lock_timeout = '1s';

-- Only the outbox sets ferried, so a constraint can decide which code may write.
ALTER TABLE entry
	ADD COLUMN ferried boolean NOT NULL DEFAULT false,
	ADD CONSTRAINT old_code_only CHECK (NOT ferried) NOT VALID;

-- Keeps account.balance current, and refuses an entry that was decided on another balance.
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
