package outbox_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/store/bundled"
	"github.com/goferry/goferry/outbox"
)

// triggeredEngine is a typed engine that takes every commit, and keeps the last one's set of IDs that must stay unchanged.
type triggeredEngine struct {
	refusingTypedEngine
	unchanged bundled.IDSet
}

func (e *triggeredEngine) CommitChecking(
	_ context.Context, _ string, fence backends.Fence, _ []byte, _ []bundled.TypedRow[Receipt], checks bundled.Checks,
) (backends.Fence, error) {
	e.unchanged = checks.Unchanged
	return fence + 1, nil
}

// namingRows returns a pipeline in which the input "a" names the row "of a". If reads is set, the step reads it.
// It rejects an ID that begins with a minus sign.
func namingRows(reads bool) outbox.Pipeline[string, Payment, Receipt] {
	refs := func(p Payment) []string { return []string{"of " + p.ID} }
	step := func(state string, p Payment, earlier func(string) (Receipt, bool)) (string, Receipt, error) {
		if id := "of " + p.ID; reads {
			earlier(id)
		}
		if strings.HasPrefix(p.ID, "-") {
			return state, Receipt{}, errors.New("rejected")
		}
		return state, Receipt{}, nil
	}
	return outbox.NewWithRefs(Payment.Ident, refs, step, outbox.Config{})
}

func TestACommitChecksTheRowsThatWereReadBehindAnAcceptedInput(t *testing.T) {
	for batch, want := range map[string]string{
		"a":      "[]",
		"a a":    "[]",
		"-a b":   "[]",
		"a b c":  "[of b of c]",
		"a -b":   "[of -b]",
		"-a b c": "[of c]",
	} {
		var payments []Payment
		for id := range strings.FieldsSeq(batch) {
			payments = append(payments, Payment{ID: id})
		}

		engine := new(triggeredEngine)
		assert.Value(namingRows(true).Provide(outbox.OnEngine[Receipt](engine)).Call(t.Context(), "k", payments))
		assert.Equal(t, fmt.Sprint(batch, slices.Sorted(maps.Keys(engine.unchanged))), batch+want)
	}
}

// The record that a write returns may be stepped and written again.
func TestACommitDoesNotCheckTheRowsOfTheBatchBefore(t *testing.T) {
	engine := new(triggeredEngine)
	ctx, table, fold := t.Context(), outbox.OnEngine[Receipt](engine), namingRows(true).Fold
	read := assert.Value(fold.ReadFor(table, ctx, "k", []string{"a", "b", "c", "of a", "of b", "of c"}))

	for _, batch := range [][]Payment{{{ID: "a"}, {ID: "b"}}, {{ID: "c"}}} {
		next := read
		for _, p := range batch {
			next, _, _ = fold.Step(next, p)
		}
		read = assert.Value(fold.Write(table, ctx, "k", read, next))
		assert.Equal(t, len(engine.unchanged), len(batch)-1)
	}
}

func TestNotingTheRowsThatWereReadAllocatesLittle(t *testing.T) {
	payments := make([]Payment, 256)
	for i := range payments {
		payments[i].ID = fmt.Sprint(i)
	}

	// earlier has one allocation of its own, which is not counted.
	extraAllocations := func(newTable func() outbox.Table[Receipt]) int {
		allocations := func(write outbox.Pipeline[string, Payment, Receipt]) float64 {
			return testing.AllocsPerRun(20, func() { assert.Value(write.Provide(newTable()).Call(t.Context(), "k", payments)) })
		}
		return int(allocations(namingRows(true))-allocations(namingRows(false))) - len(payments)
	}

	inMemory := extraAllocations(func() outbox.Table[Receipt] { return outbox.InMemory[Receipt]() })
	typed := extraAllocations(func() outbox.Table[Receipt] { return outbox.OnEngine[Receipt](new(triggeredEngine)) })
	if inMemory > 7 || typed > len(payments)/8 { // Under the race detector, pools drop a few values.
		t.Errorf("got %d further allocations in memory and %d on a typed table, for %d inputs", inMemory, typed, len(payments))
	}
}
