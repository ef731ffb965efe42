package adopt

import (
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

func TestAnAccountIsDeletedWithOrWithoutARecord(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "prepare.sql", "adopt.sql")
	bank := d.open("uncached")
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
