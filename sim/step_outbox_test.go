package sim_test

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

type movement struct {
	ID    string
	Cents int
}

func (m movement) id() string { return m.ID }

func movements() *rapid.Generator[movement] {
	return rapid.Custom(func(t *rapid.T) movement {
		return movement{rapid.StringMatching("[a-z]").Draw(t, "id"), rapid.IntRange(-5, 5).Draw(t, "cents")}
	})
}

func addMovement(sum int, m movement) (next, row int, rejection error) {
	return sum + m.Cents, m.Cents, nil
}

func overdrawInPlace(pots map[string]int, m movement) (next map[string]int, row int, rejection error) {
	if pots == nil {
		pots = map[string]int{}
	}
	if m.Cents >= 0 {
		pots = maps.Clone(pots)
	}

	pots["cash"] += m.Cents
	if pots["cash"] < 0 {
		return pots, 0, errors.New("insufficient funds")
	}
	return pots, m.Cents, nil
}

func TestOutboxStepKitUsesItsFields(t *testing.T) {
	t.Parallel()
	table := outbox.InMemory[int]()
	checked := 0

	kit := sim.ForOutboxStep(outbox.New(movement.id, addMovement, outbox.Config{}), movements())
	kit.Table = table
	kit.Key = func(n int) string { return fmt.Sprint("own ", n) }
	kit.Invariant = func(int, []int) error {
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
	assert.Panics(t, want, func() { sim.ForOutboxStep(outbox.Pipeline[int, movement, int]{}, movements()) })
	assert.Panics(t, want, func() { sim.ForOutboxStep(outbox.New(movement.id, addMovement, outbox.Config{}), nil) })
}

func TestOutboxStepKitInAFailedTest(t *testing.T) {
	t.Parallel()
	if os.Getenv(isFailing) != "" {
		assert.Must(t, flag.Set("test.failfast", "false"))
		t.Error("the table is broken")
		sim.ForOutboxStep(outbox.New(movement.id, addMovement, outbox.Config{}), movements()).Test(t)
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
		sim.ForOutboxStep(outbox.New(movement.id, overdrawInPlace, outbox.Config{}), movements()).Test(t)
		return
	}
	if testing.Short() {
		t.Skip("shrinking takes a second")
	}

	report := regexp.MustCompile(`sim: law "a step changes nothing in place".*\s+To fix: Copy.*\s+` +
		`(i\d is {ID:"[ab]" Cents:(0|-1)}\s+){2}# +who +does +state\s+(\d .*\s+){1,6}The key is`)
	said, _ := failElsewhere(t, "-rapid.seed=1")
	t.Log(said)
	if !report.MatchString(said) {
		t.Fatalf("want %v", report)
	}

	again, _ := failElsewhere(t, regexp.MustCompile(`-rapid.seed=\d+`).FindString(said), "-rapid.checks=1")
	assert.Equal(t, report.FindString(again), report.FindString(said))
}
