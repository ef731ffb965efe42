CREATE TABLE line (
    account     text COLLATE "C" NOT NULL,
    id          text COLLATE "C" NOT NULL,
    number      bigint NOT NULL,
    booked_at   timestamptz NOT NULL,
    cents       bigint NOT NULL,
    balance     bigint NOT NULL,
    memo        text NOT NULL,
    -- Lines expire by this time. By booked_at, the ID of a backdated posting could be forgotten at once.
    inserted_at timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (account, id)
);

-- The condition is always true, and hides the index from queries that do not repeat it. With stale statistics, the
-- planner could otherwise use it to look up an ID, and read all lines of the account. Give such a condition to every
-- index that you add on account.
CREATE INDEX line_by_number ON line (account, number) WHERE number > 0;

CREATE INDEX line_by_age ON line (inserted_at);

-- The lines that an operator has given up on. See Table.SetAside.
CREATE TABLE line_set_aside (
    account text COLLATE "C" NOT NULL,
    id      text COLLATE "C" NOT NULL,
    line    bytea, -- JSON, or NULL while the line is still in the outbox. jsonb would reject some texts.
    PRIMARY KEY (account, id)
);

-- See Table.Erase.
CREATE TABLE erased_account (
    account text COLLATE "C" PRIMARY KEY
);
