package adopt

import (
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
)

// released has the scripts of 0.16, which kept the other code out with a CHECK.
const released = "testdata/33ba6ee4/"

// addClerks gives every entry a reference that ON DELETE SET NULL updates.
const addClerks = `
CREATE TABLE clerk (id int PRIMARY KEY);
INSERT INTO clerk VALUES (1);
ALTER TABLE entry ADD clerk int DEFAULT 1 REFERENCES clerk ON DELETE SET NULL, ADD exported boolean`

// tryUpdates changes all entries as other parts of an application do, and rolls back.
func (d database) tryUpdates() error {
	tx := assert.Value(d.admin.Begin(d.t.Context()))
	defer tx.Rollback(d.t.Context())
	return assert.Err(tx.Exec(d.t.Context(), "UPDATE entry SET exported = true; DELETE FROM clerk"))
}

func TestTheApplicationCanUpdateTheEntriesOfBothCodes(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "prepare.sql", "adopt.sql")
	d.run(addClerks)
	wantBalance(t, d.open("uncached").Book, Posting{"1", "a", 1}, 1001)
	assert.NoError(t, d.tryUpdates())

	d.runScript("leave.sql")
	assert.NoError(t, d.tryUpdates())
}

func TestTheCheckIsReplacedOnEitherSideOfTheSwitch(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		scripts []string
		adopted bool
		next    string
	}{
		"before the switch":  {nil, false, "adopt.sql"},
		"during an adoption": {[]string{"adopt.sql"}, true, "leave.sql"},
		"after leaving":      {[]string{"adopt.sql", "leave.sql"}, false, "adopt.sql"},
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDatabase(t, released+"prepare.sql")
			d.run(addClerks)

			// The new build is deployed first, so it must work with the CHECK.
			bank := d.open("uncached")
			for _, script := range test.scripts {
				d.runScript(released + script)
				assert.Value(bank.Book(t.Context(), Posting{"1", script, 1}))
			}
			assert.Equal(t, d.tryUpdates() != nil, len(test.scripts) > 0)

			d.runScript("replace_check.sql")
			assert.NoError(t, d.tryUpdates())
			wantBalance(t, bank.Book, Posting{"2", "a", 1}, 1001)
			assert.Equal(t, d.count("entry WHERE id = 'a' AND ferried = $1", test.adopted), 1)

			otherCode := bank.BookWithOutbox
			if test.adopted {
				otherCode = bank.BookWithSQL
			}
			refusal := assert.Err(otherCode(t.Context(), Posting{"2", "refused", 1}))
			assert.Equal(t, hasSwitched(refusal), true)
			assert.Equal(t, sqlState(refusal), "55000")
			assert.Equal(t, failure.IsBadInput(refusal), false)

			d.run(deleteStates)
			d.runScript(test.next)
			wantBalance(t, bank.Book, Posting{"2", "b", 1}, 1002)
			assert.Equal(t, d.count("entry WHERE id = 'b' AND ferried <> $1", test.adopted), 1)
			d.run(deleteStates)
			d.checkBooks()
		})
	}
}

func TestAPostingInFlightReachesTheOldCodeAfterLeaving(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "prepare.sql", "adopt.sql")
	bank := d.open("uncached")

	// The lock holds the posting in StartFrom, after it has chosen the outbox.
	booked := make(chan struct{})
	assert.Must(t, pgx.BeginFunc(t.Context(), d.admin, func(tx pgx.Tx) error {
		assert.Value(tx.Exec(t.Context(), "LOCK account"))
		go func() {
			defer close(booked)
			wantBalance(t, bank.Book, Posting{"1", "a", 1}, 1001)
		}()

		d.awaitSessions(1, "relation")
		d.runScript("leave.sql")
		return nil
	}))

	<-booked
	assert.Equal(t, d.count("entry WHERE ferried"), 0)

	// Each refused insert uses up a number, so the gap would show ten retries.
	assert.Equal(t, d.count("entry WHERE id = 'a' AND number < $1", accounts+10), 1)
	d.checkBooks()
}
