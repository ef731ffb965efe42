package apitest_test

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim"
)

// The mistakes that ForOutboxStep finds, and the steps that it passes, are tested in internal/stepcheck.

// movements are orders that pay in or out.
func movements() *rapid.Generator[Order] {
	return rapid.Custom(func(t *rapid.T) Order {
		return Order{ID: rapid.StringMatching("[a-z]").Draw(t, "id"), Cents: rapid.IntRange(-5, 5).Draw(t, "cents")}
	})
}

func countSale(till Till, o Order) (Till, Slip, error) {
	return Till{Sales: till.Sales + 1}, Slip{Cents: o.Cents}, nil
}

func overdrawInPlace(till Till, o Order) (Till, Slip, error) {
	if till.Refundable == nil {
		till.Refundable = map[string]int{}
	}
	if o.Cents >= 0 {
		till.Refundable = maps.Clone(till.Refundable)
	}

	till.Refundable["cash"] += o.Cents
	if till.Refundable["cash"] < 0 {
		return till, Slip{}, errors.New("insufficient funds")
	}
	return till, Slip{Cents: o.Cents}, nil
}

func TestOutboxStepKitUsesItsFields(t *testing.T) {
	t.Parallel()
	table := outbox.InMemory[Slip]()
	checked := 0

	kit := sim.ForOutboxStep(outbox.New(Order.id, countSale, outbox.Config{}), movements())
	kit.Table = table
	kit.Key = func(n int) string { return fmt.Sprint("own ", n) }
	kit.Invariant = func(Till, []Slip) error {
		checked++
		return nil
	}
	kit.Test(t)

	stored := 0
	for n := range 10 {
		rows, err := table.Rows(t.Context(), kit.Key(n))
		assert.Must(t, err)
		stored += len(rows)
	}
	if stored == 0 || checked < stored {
		t.Errorf("got %d rows and %d calls of Invariant, want some rows and a call for each", stored, checked)
	}
}

func TestForOutboxStepNeedsItsArguments(t *testing.T) {
	t.Parallel()
	const want = "sim: ForOutboxStep: write is the zero value, or inputs is nil"
	assert.Panics(t, want, func() { sim.ForOutboxStep(outbox.Pipeline[Till, Order, Slip]{}, movements()) })
	assert.Panics(t, want, func() { sim.ForOutboxStep(outbox.New(Order.id, countSale, outbox.Config{}), nil) })
}

func TestOutboxStepKitInAFailedTest(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) != "" {
		assert.Must(t, flag.Set("test.failfast", "false"))
		t.Error("the table is broken")
		sim.ForOutboxStep(outbox.New(Order.id, countSale, outbox.Config{}), movements()).Test(t)
		return
	}

	said, _ := failElsewhere(t, "-test.v", "-rapid.checks=5")
	if !strings.Contains(said, "--- PASS: "+t.Name()+"/step") || strings.Contains(said, "panic") {
		t.Errorf("want the step to pass:\n%s", said)
	}
}

func TestOutboxStepKitShrinksAndReplays(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) != "" {
		sim.ForOutboxStep(outbox.New(Order.id, overdrawInPlace, outbox.Config{}), movements()).Test(t)
		return
	}
	if testing.Short() {
		t.Skip("shrinking takes a second")
	}

	report := regexp.MustCompile(`sim: law "a step changes nothing in place".*\s+To fix: Copy.*\s+` +
		`(i\d is {ID:"[ab]" Kind:"" Receipt:"" Cents:(0|-1)}\s+){2}# +who +does +state\s+(\d .*\s+){1,6}The key is`)
	said, _ := failElsewhere(t, "-rapid.seed=1")
	t.Log(said)
	if !report.MatchString(said) {
		t.Fatalf("want %v", report)
	}

	again, _ := failElsewhere(t, regexp.MustCompile(`-rapid.seed=\d+`).FindString(said), "-rapid.checks=1")
	assert.Equal(t, report.FindString(again), report.FindString(said))
}
