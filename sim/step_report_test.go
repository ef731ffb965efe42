package sim_test

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// wideInputs have their amount in the middle, which is what a report omits of a long value.
func wideInputs(size int) *rapid.Generator[payment] {
	name := strings.Repeat("x", size/2)
	return rapid.Map(rapid.Int(), func(id int) payment { return payment{ID: strconv.Itoa(id), Payer: name, Cents: -1, Note: name} })
}

func TestReportsShowWholeInputs(t *testing.T) {
	t.Parallel()
	errOverdrawn := errors.New("overdrawn")

	overdraw := func(credit, size int) func(*testing.T) {
		step := func(balance int, p payment) (int, payment, error) { return balance + p.Cents, payment{}, nil }

		kit := sim.ForOutboxStep(outbox.New(payment.id, step, outbox.Config{}), wideInputs(size))
		kit.Invariant = func(balance int, _ []payment) error {
			if balance < -credit {
				return errOverdrawn
			}
			return nil
		}
		return kit.Test
	}

	number := func(p payment) int { return assert.Value(strconv.Atoi(p.ID)) }
	forgetful := sim.ForStep(number, func(int, payment) (int, int, bool) { return 0, 0, true })
	forgetful.Input = wideInputs(1900)
	forgetful.Log = func(int) []int { return nil }

	tests := []struct {
		name, want string
		test       func(*testing.T)
	}{
		{"short history", `i1 is [^\n]*Cents:-1`, overdraw(0, 1900)},
		{"long history", `i41 is [^\n]*Cents:-1`, overdraw(40, 1900)},
		{"by hand", `a step with [^\n]*Cents:-1`, forgetful.Test},
		{"too long", `i1 is [^\n]*x\.\.\.x`, overdraw(0, 2100)},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { mustFailWith(t, test.test, test.want) })
	}
}
