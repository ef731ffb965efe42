// Package outboxtest tests package outbox on a bundled store.
package outboxtest

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/sim"
)

// Payment is an input. It pays in, or with negative cents pays out.
type Payment struct {
	ID    string
	Cents int
	// Call tells the submissions of one ID apart.
	Call int
}

// Ident returns the idempotency key.
func (p Payment) Ident() string { return p.ID }

// Account is the state of a key.
type Account struct{ Entries, Cents int }

// Receipt is the row of a payment.
type Receipt struct {
	Payment Payment
	After   Account
}

// ErrOverdrawn is the rejection of a payment that the account does not cover.
var ErrOverdrawn = errors.New("overdrawn")

// Book is the step.
func Book(a Account, p Payment) (Account, Receipt, error) {
	if a.Cents+p.Cents < 0 {
		return a, Receipt{}, ErrOverdrawn
	}

	a = Account{Entries: a.Entries + 1, Cents: a.Cents + p.Cents}
	return a, Receipt{Payment: p, After: a}, nil
}

// ReceiptOf returns a row for sim.ForOutbox.
func ReceiptOf(id string) Receipt {
	return Receipt{Payment: Payment{ID: id, Cents: len(id)}, After: Account{Entries: 1, Cents: 2}}
}

// InTwoWrites returns a wrapper of engine, which hides the transaction of a record and its rows. An outbox on it commits
// each batch first, and then projects it, as one on engine does after a refusal.
func InTwoWrites(engine durable.Engine) durable.Engine { return transparent{engine} }

type transparent struct{ durable.Engine }

func (w transparent) Unwrap() any { return w.Engine }

// Test runs the kit and the simulation, each with this many histories, and then [States], [ReusedStrings] and [Opened].
// open returns an empty store, whose name it is given.
func Test(t *testing.T, histories int, open func(name string) *outbox.Store[Receipt]) {
	t.Helper()

	t.Run("kit", func(t *testing.T) {
		opened := 0
		kit := sim.ForOutbox(func(*testing.T) *outbox.Store[Receipt] {
			opened++
			return open(fmt.Sprint("outbox-kit-", opened))
		}, outbox.Config{}, ReceiptOf)
		kit.Histories = histories
		kit.Test(t)
	})

	t.Run("simulation", func(t *testing.T) { Simulate(t, histories, open("outbox-simulation")) })
	testFeatures(t, open)
}

func testFeatures(t *testing.T, open func(name string) *outbox.Store[Receipt]) {
	t.Run("states", func(t *testing.T) { States(t, open("outbox-states")) })
	t.Run("reused strings", func(t *testing.T) { ReusedStrings(t, open("outbox-reused")) })
	t.Run("opened", func(t *testing.T) { Opened(t, open("outbox-opened")) })
}

// OnEngines is [Test] in two writes, on the engines that kind returns. It repeats the last three parts in one write, and
// leaves the kit and the simulation of that to [ThroughKit] and [SimulateMixed].
func OnEngines[E durable.Engine](t *testing.T, histories int, kind func(name string) E) {
	t.Helper()

	t.Run("two writes", func(t *testing.T) {
		Test(t, histories, func(name string) *outbox.Store[Receipt] { return outbox.OnEngine[Receipt](InTwoWrites(kind(name))) })
	})
	t.Run("one write", func(t *testing.T) {
		testFeatures(t, func(name string) *outbox.Store[Receipt] { return outbox.OnEngine[Receipt](kind(name + "-through")) })
	})
}

// RejectsID checks that an ID which engine cannot store is rejected before its entry is committed, where it would
// wait for ever, and that the rest of its batch succeeds.
func RejectsID(t *testing.T, engine durable.Engine, id string) {
	t.Helper()
	rejectsID(t, engine, outbox.Config{}, "k", id)
	rejectsID(t, InTwoWrites(engine), outbox.Config{}, "w", id)
}

func rejectsID(t *testing.T, engine durable.Engine, config outbox.Config, key, id string) {
	t.Helper()
	store := outbox.OnEngine[Receipt](engine)
	write := countEntries(config)
	lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(Payment) string { return key }, write.Provide(store).Call)
	defer lanes.Close(context.Background())

	_, errs := lanes.SubmitAll(t.Context(), []Payment{{ID: "a"}, {ID: id}, {ID: "b"}})
	if errs[0] != nil || errs[2] != nil || !failure.IsPermanent(errs[1]) || !failure.IsNotWritten(errs[1]) {
		t.Errorf("got %v, want a permanent rejection of the second input alone", errs)
	}

	record, err := write.Fold.Read(store, t.Context(), key)
	assert.Must(t, err)
	assert.Equal(t, record.State.Entries, 2)
	assert.Equal(t, record.Pending(), false)
}

// LimitsIDs checks, in one write and in two, with and without a Window, that the ID fits gets its row, and that over is
// rejected as by [RejectsID]. The keys have one byte.
func LimitsIDs(t *testing.T, engine durable.Engine, fits, over string) {
	t.Helper()
	for i, engine := range []durable.Engine{engine, InTwoWrites(engine)} {
		for window := range 2 {
			key, config := fmt.Sprint(2*i+window), outbox.Config{Window: window, MaxBytes: 4 << 20}
			rejectsID(t, engine, config, key, over)

			outcomes, err := countEntries(config).Provide(outbox.OnEngine[Receipt](engine)).Call(t.Context(), key, []Payment{{ID: fits}})
			assert.Must(t, err)
			assert.Equal(t, outcomes[0].Status, projected.Projected)
		}
	}
}

// countEntries returns a pipeline whose rows are small and do not have the ID, so that only an ID can be too large.
func countEntries(config outbox.Config) outbox.Pipeline[Account, Payment, Receipt] {
	step := func(a Account, _ Payment) (Account, Receipt, error) { return Book(a, Payment{}) }
	return outbox.New(Payment.Ident, step, config)
}
