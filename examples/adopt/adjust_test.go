package adopt

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

// excess returns by how much the state of the account "1" exceeds the sum of its entries.
func (d database) excess() (cents int64) {
	d.t.Helper()
	const query = `SELECT (state ->> 'Balance')::bigint - (SELECT sum(cents) FROM entry WHERE account = '1')
		FROM goferry_states WHERE kind = 'accounts' AND key = '1'`
	assert.Must(d.t, d.admin.QueryRow(d.t.Context(), query).Scan(&cents))
	return cents
}

func TestAnAdjustmentCorrectsASaturatedAccountOnce(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "prepare.sql", "adopt.sql", "../../backends/postgres/rows.sql")
	d.run("DROP TRIGGER keep_balance ON entry") // With it, an account whose state is wrong takes no postings.
	bank, operator := d.open("default"), d.open("default")

	var stopped atomic.Bool
	var callers sync.WaitGroup
	defer callers.Wait()
	defer stopped.Store(true)
	for caller := range 16 {
		callers.Go(func() {
			for n := 0; !stopped.Load(); n++ {
				assert.NoError(t, assert.Err(bank.BookWithOutbox(t.Context(), Posting{"1", fmt.Sprint(caller, "/", n), 1})))
			}
		})
	}
	awaitPostings := func() {
		before := d.count("entry")
		until(t, "more postings", func() bool { return d.count("entry") > before+100 })
	}

	awaitPostings()
	d.run("UPDATE entry SET cents = cents - 70 WHERE account = '1' AND id = 'old'")
	adjustment := Adjustment{Account: "1", ID: "ticket 7", Excess: d.excess()}
	assert.Equal(t, adjustment.Excess, 70)

	for range 2 {
		assert.Must(t, operator.Adjust(t.Context(), adjustment))
		awaitPostings()
		assert.Equal(t, d.excess(), 0)
	}

	err := operator.Adjust(t.Context(), Adjustment{Account: "nobody", ID: "ticket 8"})
	assert.Equal(t, errors.Is(err, ErrUnknown), true)
}
