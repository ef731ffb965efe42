-- The records. If you edit a body, also set token = gen_random_uuid(), or a cache overwrites the edit.
CREATE TABLE account (
    name          text COLLATE "C" PRIMARY KEY,
    token         text NOT NULL,
    body          bytea NOT NULL,
    pending_since timestamptz -- NULL unless lines wait in the body.
);

CREATE INDEX account_pending ON account (pending_since) WHERE pending_since IS NOT NULL;

-- The rows. Deleting a line forgets its ID.
CREATE TABLE line (
    account   text COLLATE "C" NOT NULL,
    id        text COLLATE "C" NOT NULL,
    booked_at timestamptz NOT NULL,
    cents     bigint NOT NULL,
    balance   bigint NOT NULL,
    PRIMARY KEY (account, id)
);

-- If you add an index on account, give it a condition that is always true, such as WHERE balance >= 0, and repeat that
-- in your queries. The planner could otherwise use it to look up an ID, and read all lines of the account.
CREATE INDEX line_by_time ON line (booked_at);

-- await_standby makes the commit of its transaction wait until the synchronous standby, if there is one, has everything
-- that the transaction has seen. A write whose own wait was interrupted is visible, although a failover would lose it.
-- A commit waits only if it has written to the WAL, and a message does that without a lock.
CREATE FUNCTION await_standby() RETURNS pg_lsn LANGUAGE sql AS $$
    SELECT CASE WHEN current_setting('synchronous_standby_names') <> '' THEN pg_logical_emit_message(true, 'owntable', '') END
$$;

-- swap_account stores a record if it still has old_token, and reports whether it has.
CREATE FUNCTION swap_account(key text, old_token text, new_token text, new_body bytea, pending boolean)
RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    IF old_token = '' THEN
        INSERT INTO account (name, token, body, pending_since)
        VALUES (key, new_token, new_body, CASE WHEN pending THEN now() END)
        ON CONFLICT (name) DO NOTHING;
    ELSE
        UPDATE account
        SET token = new_token, body = new_body, pending_since = CASE WHEN pending THEN coalesce(pending_since, now()) END
        WHERE name = key AND token = old_token;
    END IF;
    RETURN FOUND;
END $$;

-- The functions that write lines fail at once if the table is locked, as it is during CREATE INDEX. The lines then
-- wait in their records. A plain INSERT would wait with its connection, even to be prepared, and soon use up the pool.

-- insert_lines inserts the lines that are absent.
CREATE FUNCTION insert_lines(key text, ids text[], times timestamptz[], amounts bigint[], balances bigint[])
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    LOCK TABLE line IN ROW EXCLUSIVE MODE NOWAIT;

    INSERT INTO line (account, id, booked_at, cents, balance)
    SELECT key, unnest(ids), unnest(times), unnest(amounts), unnest(balances)
    ON CONFLICT (account, id) DO NOTHING;

    PERFORM await_standby(); -- For the lines that were skipped.
END $$;

-- commit_batch stores a record and its lines, both or neither. It returns false if the token is stale.
CREATE FUNCTION commit_batch(
    key text, old_token text, new_token text, new_body bytea,
    ids text[], times timestamptz[], amounts bigint[], balances bigint[]
) RETURNS boolean LANGUAGE plpgsql AS $$
BEGIN
    LOCK TABLE line IN ROW EXCLUSIVE MODE NOWAIT;

    IF NOT swap_account(key, old_token, new_token, new_body, false) THEN
        RETURN false;
    END IF;

    -- A duplicate must fail on the primary key. With ON CONFLICT DO NOTHING, the balance would include it twice.
    INSERT INTO line (account, id, booked_at, cents, balance)
    SELECT key, unnest(ids), unnest(times), unnest(amounts), unnest(balances);

    RETURN true;
END $$;

-- commit_batches is commit_batch for many existing accounts. Only shared.go needs it.
--
-- The first four arrays have one element per batch, and the others one per line. It returns the numbers, from 1, of the
-- batches that it has stored. The others have a stale token or a duplicate.
CREATE FUNCTION commit_batches(
    keys text[], old_tokens text[], new_tokens text[], bodies bytea[],
    batches int[], ids text[], times timestamptz[], amounts bigint[], balances bigint[],
    OUT stored int[]
) LANGUAGE plpgsql AS $$
BEGIN
    LOCK TABLE line IN ROW EXCLUSIVE MODE NOWAIT;

    WITH duplicate AS (
        -- The primary key would also stop a duplicate, but all other batches with it.
        SELECT batch FROM unnest(batches, ids) AS asked (batch, id)
        WHERE EXISTS (SELECT FROM line WHERE account = keys[batch] AND id = asked.id OFFSET 0)
    ), swapped AS (
        -- ANY and IS TRUE leave the planner one choice: an index lookup per batch, in the order of the arrays.
        UPDATE account SET token = new_token, body = new_body, pending_since = NULL
        FROM unnest(keys, old_tokens, new_tokens, bodies) WITH ORDINALITY AS swap (key, old_token, new_token, new_body, batch)
        WHERE name = ANY (ARRAY[key]) AND (token = old_token) IS TRUE AND batch <> ALL (ARRAY(TABLE duplicate))
        RETURNING batch::int
    )
    SELECT ARRAY(TABLE swapped) INTO stored;

    INSERT INTO line (account, id, booked_at, cents, balance)
    SELECT keys[batch], id, booked_at, cents, balance
    FROM unnest(batches, ids, times, amounts, balances) AS added (batch, id, booked_at, cents, balance)
    WHERE batch = ANY (stored);
END $$;
