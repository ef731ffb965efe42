package adopt

import (
	"context"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

func TestStoredStatesMakeStartFromUnnecessary(t *testing.T) {
	t.Parallel()
	d := newDatabase(t)
	d.run("ALTER TABLE entry ADD ferried boolean") // Without keep_balance, the column of a used account goes stale.
	bank := d.open("shared")
	wantBalance(t, bank.BookWithOutbox, Posting{"1", "a", 1}, 1001)

	laterBuild := outbox.New(func(p Posting) string { return p.ID }, book, configs["shared"])
	balanceOf := func(account string) int64 {
		return assert.Value(laterBuild.Fold.Read(bank.table, t.Context(), account)).State.Balance
	}
	assert.Equal(t, balanceOf("2"), 0)

	for range 2 {
		assert.Must(t, bank.storeStates(t.Context()))
		assert.Must(t, bank.storeState(t.Context(), "unknown"))

		assert.Equal(t, d.count(states), accounts)
		assert.Equal(t, d.count("entry"), accounts+1)
		assert.Equal(t, balanceOf("1"), 1001)
		assert.Equal(t, balanceOf("2"), 1000)
	}
}

func TestStoringAStateKeepsAPostingThatComesBetween(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "prepare.sql", "adopt.sql")
	bank, operator := d.open("cached"), d.open("shared")

	read := operator.write.Fold.Read
	operator.write.Fold.Read = func(table outbox.Table[Entry], ctx context.Context, key string) (outbox.Record[Wallet, Entry], error) {
		record, err := read(table, ctx, key)
		wantBalance(t, bank.Book, Posting{key, "a", 1}, 1001)
		return record, err
	}

	assert.Must(t, operator.storeState(t.Context(), "1"))
	d.checkBooks()
}

func TestAnAccountIsDeletedWithOrWithoutARecord(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "prepare.sql", "adopt.sql")
	bank := d.open("shared")
	wantBalance(t, bank.Book, Posting{"1", "a", 1}, 1001)
	wantBalance(t, bank.Book, Posting{"3", "a", 1}, 1001)

	for _, account := range []string{"1", "2", "1"} {
		assert.Must(t, bank.deleteAccount(t.Context(), account))
		assert.Equal(t, d.count("entry WHERE account = $1", account), 0)
		assert.ErrorIs(t, assert.Err(bank.Book(t.Context(), Posting{account, "b", 1})), ErrUnknown)
	}

	assert.Equal(t, d.count("account"), accounts-2)
	assert.Equal(t, d.count("entry"), accounts-1)
	assert.Equal(t, d.count(states), 1)
}
