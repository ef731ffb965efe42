package protobuf_test

import (
	"testing"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/goferry/goferry/examples/protobuf"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// Balance is both the state and the row. Int64Value stands for your generated message.
type Balance = protobuf.Proto[*wrapperspb.Int64Value]

type Deposit struct {
	ID    string
	Cents int64
}

func (d Deposit) id() string { return d.ID }

func book(b Balance, d Deposit) (next, row Balance, rejection error) {
	next.Message = wrapperspb.Int64(b.Message.GetValue() + d.Cents)
	return next, next, nil
}

func TestAnOutboxStoresWrappedMessages(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		write := outbox.New(Deposit.id, book, outbox.Config{})
		wallets, err := outbox.Open(write, outbox.InMemory[Balance](), func(Deposit) string { return "ann" }, outbox.Options{})
		assert.Must(t, err)
		defer wallets.Close(t.Context())

		var balances []int64
		for _, d := range []Deposit{{"a", 500}, {"b", 200}, {"a", 500}} { // The third is a retry, and gets the stored row.
			outcome, err := wallets.Submit(t.Context(), d)
			assert.Must(t, err)
			balances = append(balances, outcome.Result.Row.Message.GetValue())
		}
		assert.EqualSlices(t, balances, []int64{500, 700, 500})

		state, err := wallets.State(t.Context(), "ann")
		assert.Must(t, err)
		assert.Equal(t, state.Message.GetValue(), 700)
	})
}

func TestNewPanicsOnABareMessage(t *testing.T) {
	t.Parallel()
	keep := func(state *wrapperspb.Int64Value, _ Deposit) (*wrapperspb.Int64Value, int, error) {
		return state, 0, nil
	}

	assert.Panics(t, "protojson", func() { outbox.New(Deposit.id, keep, outbox.Config{}) })
}
