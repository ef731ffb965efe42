package readmodel

import (
	"context"
	"testing"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func TestExpiryKeepsBalancesAndForgetsIDs(t *testing.T) {
	t.Parallel()
	table := newTable(t)
	deposit(t, table, "ann", "old")
	addHistory(t, table, "bob", 1, 2*expiryStep)
	run(t, table, `UPDATE line SET inserted_at = inserted_at - interval '2 hours'`)
	deposit(t, table, "ann", "backdated") // Its At is the year 1.

	assert.Must(t, table.Expire(t.Context(), time.Hour))
	assert.Equal(t, count(t, table, "line"), 1)
	assert.Equal(t, stateOf(t, table, "ann").Balance, 2)

	again := deposit(t, table, "ann", "old", "backdated")
	assert.Equal(t, again[0].Result.Duplicate, false)
	assert.Equal(t, again[1].Result.Duplicate, true)
}

func TestEraseLeavesOnlyTheName(t *testing.T) {
	t.Parallel()
	table := newTable(t)
	run(t, table, `ALTER TABLE line ADD CHECK (memo = 'good')`)
	for _, account := range []string{"ann", "bob"} {
		assert.Must(t, table.SetAside(t.Context(), account, "aside"))
		deposit(t, table, account, "good", "aside", "waiting")
	}

	for range 2 {
		assert.Must(t, table.Erase(t.Context(), "ann"))
	}
	_, err := Write.Provide(table).Call(t.Context(), "ann", []Posting{{ID: "good", Cents: 1}})
	assert.ErrorIs(t, err, ErrErased)
	assert.Equal(t, failure.IsPermanent(err), true)

	assert.Equal(t, stateOf(t, table, "ann"), Account{})
	assert.Equal(t, stateOf(t, table, "bob").Lines, 3)
	for _, name := range []string{"line", "line_set_aside"} {
		assert.Equal(t, count(t, table, name+" WHERE account = 'ann'"), 0)
		assert.Equal(t, count(t, table, name+" WHERE account = 'bob'"), 1)
	}
}

// overtaken is the table of a process that pauses before each Insert, while another erases the account.
type overtaken struct{ *Table }

func (o overtaken) Insert(ctx context.Context, account string, entries []outbox.Entry[Line]) []error {
	must(0, o.Erase(ctx, account))
	return o.Table.Insert(ctx, account, entries)
}

func TestAnInsertAfterTheErasureBringsNothingBack(t *testing.T) {
	t.Parallel()
	table := newTable(t)
	deposit(t, overtaken{table}, "ann", "slow")

	assert.Equal(t, count(t, table, "line"), 0)
	assert.Equal(t, stateOf(t, table, "ann"), Account{})
}

func TestEraseWaitsForAnInsertThatHasBegun(t *testing.T) {
	t.Parallel()
	table, ctx := newTable(t), t.Context()

	// An uncommitted line with the same ID stops the Insert after it has looked at erased_account.
	blocker := must(table.pool.Begin(ctx))
	defer blocker.Rollback(ctx)
	must(blocker.Exec(ctx, `INSERT INTO line VALUES ('ann', 'slow', 1, now(), 1, 1, '')`))

	done := make(chan error, 2)
	awaitBlockedOrDone := func(calls int) {
		const blocked = `pg_stat_activity WHERE application_name = current_schema AND wait_event_type = 'Lock'`
		for count(t, table, blocked)+len(done) < calls {
			time.Sleep(5 * time.Millisecond)
		}
	}

	go func() { done <- table.Insert(ctx, "ann", []outbox.Entry[Line]{{ID: "slow"}})[0] }()
	awaitBlockedOrDone(1)
	go func() { done <- table.Erase(ctx, "ann") }()
	awaitBlockedOrDone(2)

	assert.Must(t, blocker.Rollback(ctx))
	assert.NoError(t, <-done)
	assert.NoError(t, <-done)
	assert.Equal(t, count(t, table, "line"), 0)
}
