package sim_test

import (
	"errors"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// wideInput has its amount in the middle, which is what a report omits of a long value.
type wideInput struct {
	ID    int
	Payer string
	Cents int
	Payee string
}

func wideInputs(size int) *rapid.Generator[wideInput] {
	name := strings.Repeat("x", size/2)
	return rapid.Map(rapid.Int(), func(id int) wideInput { return wideInput{id, name, -1, name} })
}

func TestReportsShowWholeInputs(t *testing.T) {
	t.Parallel()
	errOverdrawn := errors.New("overdrawn")

	overdraw := func(credit, size int) func(*testing.T) {
		id := func(in wideInput) string { return strconv.Itoa(in.ID) }
		step := func(balance int, in wideInput) (int, int, error) { return balance + in.Cents, 0, nil }

		kit := sim.ForOutboxStep(outbox.New(id, step, outbox.Config{}), wideInputs(size))
		kit.Invariant = func(balance int, _ []int) error {
			if balance < -credit {
				return errOverdrawn
			}
			return nil
		}
		return kit.Test
	}

	forgetful := sim.ForStep(func(in wideInput) int { return in.ID }, func(int, wideInput) (int, int, bool) { return 0, 0, true })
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
