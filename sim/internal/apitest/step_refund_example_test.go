package apitest_test

import (
	"errors"
	"fmt"
	"maps"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// Order is a sale, or the refund of the sale with this receipt.
type Order struct {
	ID, Kind, Receipt string
	Cents             int
}

// Till is a state.
type Till struct {
	Sales      int
	Refundable map[string]int // cents by receipt
}

// Slip is a row.
type Slip struct {
	Receipt string
	Cents   int
}

func (o Order) id() string { return o.ID }

func ringUp(till Till, o Order) (Till, Slip, error) {
	next := Till{Sales: till.Sales, Refundable: map[string]int{}}
	maps.Copy(next.Refundable, till.Refundable)

	if o.Kind == "refund" {
		cents, ok := till.Refundable[o.Receipt]
		if !ok {
			return till, Slip{}, errors.New("nothing to refund")
		}
		delete(next.Refundable, o.Receipt)
		return next, Slip{o.Receipt, -cents}, nil
	}

	next.Sales++
	receipt := fmt.Sprint("R-", next.Sales)
	next.Refundable[receipt] = o.Cents
	return next, Slip{receipt, o.Cents}, nil
}

func refundsAreCovered(_ Till, slips []Slip) error {
	receipt, cents := slips[len(slips)-1].Receipt, 0
	for _, slip := range slips {
		if slip.Receipt == receipt {
			cents += slip.Cents
		}
	}

	if cents < 0 {
		return fmt.Errorf("more was refunded than paid for %s", receipt)
	}
	return nil
}

func tillKit(write outbox.Pipeline[Till, Order, Slip]) *sim.OutboxStepKit[Till, Order, Slip] {
	ids := rapid.String()
	sales := rapid.Custom(func(t *rapid.T) Order {
		return Order{ID: ids.Draw(t, "id"), Kind: "sale", Cents: rapid.IntRange(1, 5).Draw(t, "cents")}
	})

	kit := sim.ForOutboxStep(write, sales)
	kit.InputFor = func(_ Till, slips []Slip) *rapid.Generator[Order] {
		if len(slips) == 0 {
			return sales
		}
		refunds := rapid.Custom(func(t *rapid.T) Order {
			return Order{ID: ids.Draw(t, "id"), Kind: "refund", Receipt: rapid.SampledFrom(slips).Draw(t, "slip").Receipt}
		})
		return rapid.OneOf(sales, refunds)
	}
	kit.Kind = func(o Order) string { return o.Kind }
	kit.Invariant = refundsAreCovered
	return kit
}

func TestRefunds(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("a growing state makes long histories slow")
	}
	tillKit(outbox.New(Order.id, ringUp, outbox.Config{})).Test(t)
}
