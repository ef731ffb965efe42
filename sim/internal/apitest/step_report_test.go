package apitest_test

import (
	"errors"
	"iter"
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

// The two states differ only in the middle, which is what a report omits of a long value.
func TestAReplayShowsWhatItHasChanged(t *testing.T) {
	type till struct {
		Header string
		Total  int
		Footer string
	}

	padding := strings.Repeat("x", 200)
	kit := sim.ForStep(func(id int) int { return id }, func(before till, _ int) (till, int, bool) {
		return till{padding, before.Total + 1, padding}, 0, true
	})
	kit.Input = rapid.Just(1)
	kit.Log = func(state till) []int {
		if state.Total == 0 {
			return nil
		}
		return []int{1}
	}

	mustFailWith(t, kit.Test, `holds the identity of [^\n]*\n\s*The difference: body.Total was \d+, and is now \d+`)
}

func TestTwoRowsOfOneEntryShowTheirDifference(t *testing.T) {
	type line struct {
		Header string
		Copy   int
		Footer string
	}

	kit := sim.ForStep(func(id int) int { return id }, func(booked bool, _ int) (bool, int, bool) { return true, 0, !booked })
	kit.Input = rapid.Just(1)
	kit.Log = func(booked bool) []int {
		if !booked {
			return nil
		}
		return []int{1}
	}

	padding := strings.Repeat("x", 200)
	kit.Rows = sim.RowsOf(func(booked bool) iter.Seq2[int, line] {
		return func(yield func(int, line) bool) {
			_ = booked && yield(1, line{padding, 1, padding}) && yield(1, line{padding, 2, padding})
		}
	})

	mustFailWith(t, kit.Test, `both have the identity 1\.\n\s*The difference: row.Copy was 1, and is now 2`)
}
