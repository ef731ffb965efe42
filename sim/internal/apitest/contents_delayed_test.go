package apitest_test

import (
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/sim/internal/kit"
)

// A write that is still delayed when all calls have returned lands on the finished view.
func TestContentsAreCheckedAfterTheLastDelayedWrite(t *testing.T) {
	t.Parallel()
	p := menus{dishIsOverwritten}
	fields := p.rowKit()
	subject := kit.Subject[*bucket, *backends.Error, string, amendment, string, menu, bool]{
		Fold: p.commit(), Pending: menu.pending, Missing: p.missing, Clear: p.clear,
		Failure: fields.Failure, Input: fields.Input, Log: fields.Log, Keys: fields.PendingKeys, Invariant: fields.Invariant,
	}
	subject.Of, subject.Put = kit.RowsOf(p.rows, p.put)

	const firstPut, delay = 4, 2
	step := 0
	delayFirstPut := func(int) int {
		if step++; step == firstPut {
			return delay
		}
		return 0
	}

	sameDishTwice := kit.Cast{Writers: [][][]int{{{0}, {len(dishes)}}}, Faults: 1}
	verdict := kit.Judge(t.Context(), subject.Open(newBucket()), "menu", sameDishTwice, false, delayFirstPut)

	if verdict.Broken == nil {
		t.Fatalf("got no violation after %+v", verdict.Steps)
	}
	assert.Equal(t, verdict.Broken.Law, kit.Finished)
	assert.Equal(t, verdict.Steps[len(verdict.Steps)-1].Name(), "w1's put lands")
}
