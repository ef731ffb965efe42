-- What the application had before goferry.
CREATE TABLE account (
	id      text PRIMARY KEY,
	balance bigint NOT NULL
);

CREATE TABLE entry (
	number  bigint GENERATED ALWAYS AS IDENTITY,
	account text NOT NULL REFERENCES account,
	id      text NOT NULL,
	cents   bigint NOT NULL,
	balance bigint NOT NULL,
	PRIMARY KEY (account, id)
);
