package main

import (
	"errors"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

func Example() {
	main()
	// Output:
	// booked: {a 500}
	// rejected: insufficient funds
	// booked: {a 500}
}

// The README shows this test, which is why it lacks t.Parallel.
func TestBook(t *testing.T) {
	deposits := rapid.Custom(func(t *rapid.T) Deposit {
		return Deposit{rapid.String().Draw(t, "id"), "ann", rapid.IntRange(-5, 5).Draw(t, "cents")}
	})
	kit := sim.ForOutboxStep(write, deposits)
	kit.Invariant = func(balance int, rows []Row) error {
		if balance < 0 || balance != rows[len(rows)-1].Balance {
			return errors.New("the balance is negative, or not that of the last row")
		}
		return nil
	}
	kit.Test(t)
}

// Otherwise every later deposit without an ID would be acknowledged as a duplicate of the first.
func TestEmptyIDIsRejected(t *testing.T) {
	t.Parallel()
	outcomes, err := write.Provide(openTable(t)).Call(t.Context(), "ann", []Deposit{{"", "ann", 500}, {"", "ann", 700}})
	if err != nil || outcomes[0].Result.Rejection == nil || outcomes[1].Result.Rejection == nil {
		t.Errorf("got %+v and %v, want two rejections", outcomes, err)
	}
}

// openTable stands for the function that opens your own store.
func openTable(*testing.T) outbox.Table[Row] { return outbox.InMemory[Row]() }

func TestTable(t *testing.T) {
	t.Parallel()
	sim.ForOutbox(openTable, outbox.Config{}, func(id string) Row { return Row{id, 7} }).Test(t)
}
