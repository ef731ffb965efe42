package outboxtest

import (
	"context"
	"testing"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// States checks outbox.StartFrom (law LoadedStates) and the correction of a state (law Corrections) with each
// option. table must be empty.
func States(t *testing.T, table outbox.Table[Receipt]) {
	t.Helper()
	configs := map[string]outbox.Config{
		"default": {},
		"window":  {Window: 5},
		"cached":  Cached,
	}

	for name, config := range configs {
		t.Run(name, func(t *testing.T) {
			newOldAccount(t, table, config, "started-"+name).checkStart()
			newOldAccount(t, table, config, "corrected-"+name).checkCorrection()
		})
	}

	for key, err := range table.PendingKeys(t.Context()) {
		t.Errorf("got the pending key %q and the error %v, want none", key, err)
	}
}

// oldAccount is a key that had 1,000 cents before the pipeline.
type oldAccount struct {
	t     *testing.T
	write outbox.Pipeline[Account, Payment, Receipt]
	table outbox.Table[Receipt]
	key   string
	loads int
}

func newOldAccount(t *testing.T, table outbox.Table[Receipt], config outbox.Config, key string) *oldAccount {
	a := &oldAccount{t: t, table: table, key: key}
	a.write = outbox.StartFrom(outbox.New(Payment.Ident, Book, config), func(_ context.Context, asked string) (Account, error) {
		assert.Equal(t, asked, key)
		a.loads++
		return Account{Cents: 1000}, nil
	})
	return a
}

func (a *oldAccount) checkStart() {
	t := a.t
	assert.Equal(t, a.read().State.Cents, 1000)
	assert.ErrorIs(t, a.pay("a", -1001).Rejection, ErrOverdrawn)

	_, token, err := a.table.Get(t.Context(), a.key)
	assert.Must(t, err)
	assert.Equal(t, token, "")
	assert.Equal(t, a.pay("a", -5).Row.After.Cents, 995)

	a.loads = 0
	assert.Equal(t, a.pay("b", 7).Row.After.Cents, 1002)
	assert.Equal(t, a.read().State.Cents, 1002)
	assert.Equal(t, a.loads, 0)
}

func (a *oldAccount) checkCorrection() {
	t := a.t
	assert.Must(t, a.correct(a.read(), 20)) // It creates the record.
	stale := a.read()
	assert.Equal(t, a.pay("a", 1).Row.After.Cents, 21)
	assert.Equal(t, failure.IsConflict(a.correct(stale, 30)), true)

	assert.Must(t, a.correct(a.read(), 40))
	assert.Equal(t, a.pay("b", 1).Row.After.Cents, 41)
	assert.Equal(t, a.pay("a", 1).Duplicate, true)

	assert.Must(t, a.correct(a.read(), 50)) // It must not leave the key pending.
}

func (a *oldAccount) read() outbox.Record[Account, Receipt] {
	a.t.Helper()
	record, err := a.write.Fold.Read(a.table, a.t.Context(), a.key)
	assert.Must(a.t, err)
	return record
}

func (a *oldAccount) pay(id string, cents int) outbox.Result[Receipt] {
	a.t.Helper()
	outcomes, err := a.write.Provide(a.table).Call(a.t.Context(), a.key, []Payment{{ID: id, Cents: cents}})
	assert.Must(a.t, err)
	return outcomes[0].Result
}

func (a *oldAccount) correct(read outbox.Record[Account, Receipt], cents int) error {
	next := read
	next.State.Cents = cents
	return assert.Err(a.write.Fold.Write(a.table, a.t.Context(), a.key, read, next))
}
