package stepcheck_test

import (
	"errors"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/reach"
	"github.com/goferry/goferry/sim/internal/stepcheck"
)

// holdOp makes a hold, or settles or voids it.
type holdOp struct {
	Kind string
	Hold int
}

type holdRow struct {
	Parts    []int
	Declined bool
}

type (
	earlierHolds = func(id string) (holdRow, bool)
	holdStep     = func(held int, op holdOp, earlier earlierHolds) (int, holdRow, error)
	holdSubject  = stepcheck.Subject[int, holdOp, holdRow]
)

func (op holdOp) id() string { return fmt.Sprint(op.Kind, op.Hold) }

func (op holdOp) refs() []string {
	if op.Kind == "hold" {
		return nil
	}
	return []string{holdOp{"hold", op.Hold}.id(), holdOp{"settle", op.Hold}.id(), holdOp{"void", op.Hold}.id()}
}

// closeOnce lets either a settlement or a void release a hold. It panics on a state that lacks the hold.
func closeOnce(held int, op holdOp, earlier earlierHolds) (int, holdRow, error) {
	if op.Kind == "hold" {
		return held + 1, holdRow{Parts: []int{1}}, nil
	}

	hold, found := earlier(holdOp{"hold", op.Hold}.id())
	_, settled := earlier(holdOp{"settle", op.Hold}.id())
	_, voided := earlier(holdOp{"void", op.Hold}.id())
	if !found || settled || voided {
		return held, holdRow{}, errors.New("not open")
	}

	if held < hold.Parts[0] {
		panic("more is released than held")
	}
	return held - hold.Parts[0], holdRow{}, nil
}

func holds(refs func(holdOp) []string, step holdStep, config outbox.Config) holdSubject {
	ops := rapid.Custom(func(t *rapid.T) holdOp {
		return holdOp{rapid.SampledFrom([]string{"hold", "settle", "void"}).Draw(t, "kind"), rapid.IntRange(0, 3).Draw(t, "hold")}
	})
	return holdSubject{Write: outbox.NewWithRefs(holdOp.id, refs, step, config), Inputs: ops}
}

func TestAStepThatReadsEarlierRowsPasses(t *testing.T) {
	t.Parallel()
	s := holds(holdOp.refs, closeOnce, outbox.Config{})
	s.Tally = &reach.Tally[holdOp]{Kind: func(op holdOp) string { return op.Kind }}

	s.Check(t, t)
	s.CheckLong(t, t)
	s.Tally.Report(t) // It fails unless settlements and voids were accepted.
}

func TestMistakesWithEarlierRows(t *testing.T) {
	t.Parallel()
	onlyTheHold := func(op holdOp) []string { return []string{holdOp{"hold", op.Hold}.id()} }

	ignoresVoids := func(held int, op holdOp, earlier earlierHolds) (int, holdRow, error) {
		return closeOnce(held, op, func(id string) (holdRow, bool) {
			row, found := earlier(id)
			return row, found && id != holdOp{"void", op.Hold}.id()
		})
	}
	changesTheHold := func(held int, op holdOp, earlier earlierHolds) (int, holdRow, error) {
		if op.Kind == "void" {
			if hold, found := earlier(holdOp{"hold", op.Hold}.id()); found {
				hold.Parts[0] = 0
			}
		}
		return closeOnce(held, op, earlier)
	}

	mustFail(t, holds(onlyTheHold, closeOnce, outbox.Config{}), "which refs has not returned.*Let refs return each ID")
	mustFail(t, holds(holdOp.refs, ignoresVoids, outbox.Config{}), "more is released than held")
	mustFail(t, holds(holdOp.refs, changesTheHold, outbox.Config{}), "changed the earlier rows")
}
