package outbox_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/goferry/goferry/outbox"
)

// CardOp is an input: a new hold, or with Settles the settlement of an earlier one.
type CardOp struct {
	Card, Hold string
	Settles    bool
	Cents      int64
}

// Card is the state. It has totals, and no list of open holds.
type Card struct{ Held, Spent int64 }

// CardRow is the row of a hold or of a settlement.
type CardRow struct{ Cents int64 }

func (op CardOp) id() string {
	if op.Settles {
		return "settle:" + op.Hold // A second settlement is a duplicate.
	}
	return "hold:" + op.Hold
}

func (op CardOp) refs() []string {
	if op.Settles {
		return []string{"hold:" + op.Hold}
	}
	return nil
}

func applyToCard(c Card, op CardOp, earlier func(id string) (CardRow, bool)) (Card, CardRow, error) {
	if !op.Settles {
		c.Held += op.Cents
		return c, CardRow{op.Cents}, nil
	}

	hold, found := earlier("hold:" + op.Hold)
	if !found || op.Cents > hold.Cents {
		return c, CardRow{}, errors.New("no hold covers this amount")
	}
	c.Held -= hold.Cents
	c.Spent += op.Cents
	return c, CardRow{op.Cents}, nil
}

var cardWrite = outbox.NewWithRefs(CardOp.id, CardOp.refs, applyToCard, outbox.Config{})

// A settlement reads the row of its hold, so the state stays small however many holds are open.
func ExampleNewWithRefs() {
	ctx := context.Background()

	cards, err := outbox.Open(cardWrite, outbox.InMemory[CardRow](), func(op CardOp) string { return op.Card }, outbox.Options{})
	if err != nil {
		panic(err)
	}
	defer cards.Close(ctx)

	for _, op := range []CardOp{
		{Card: "ann", Hold: "hotel", Cents: 300},
		{Card: "ann", Hold: "fuel", Cents: 100},
		{Card: "ann", Hold: "fuel", Settles: true, Cents: 60},
		{Card: "ann", Hold: "fuel", Settles: true, Cents: 70},
		{Card: "ann", Hold: "taxi", Settles: true, Cents: 20},
	} {
		outcome, err := cards.Submit(ctx, op)

		switch result := outcome.Result; {
		case err != nil:
			fmt.Println(op.id(), "failed:", err)
		case result.Rejection != nil:
			fmt.Println(op.id(), "rejected:", result.Rejection)
		case result.Row.Cents != op.Cents:
			fmt.Println(op.id(), "was already booked with", result.Row.Cents)
		default:
			fmt.Println(op.id(), "booked")
		}
	}

	card, err := cards.State(ctx, "ann")
	fmt.Printf("%+v %v\n", card, err)

	// Output:
	// hold:hotel booked
	// hold:fuel booked
	// settle:fuel booked
	// settle:fuel was already booked with 60
	// settle:taxi rejected: no hold covers this amount
	// {Held:300 Spent:60} <nil>
}
