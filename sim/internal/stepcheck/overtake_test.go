package stepcheck_test

import (
	"context"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/outbox"
	"github.com/goferry/goferry/sim/internal/stepcheck"
)

// turn takes a deposit and a withdrawal in turn, so each accepted input changes the verdict on the next.
func turn(paid int, d deposit) (next, row int, rejection error) {
	if paid+d.Cents != 1-paid {
		return paid, 0, errPoor
	}
	return 1 - paid, d.Cents, nil
}

func turnstile() stepcheck.Subject[int, deposit, int] {
	inputs := rapid.Custom(func(t *rapid.T) deposit {
		return deposit{ID: rapid.StringN(4, 4, -1).Draw(t, "id"), Cents: rapid.SampledFrom([]int{1, -1}).Draw(t, "cents")}
	})
	return stepcheck.Subject[int, deposit, int]{Write: outbox.New(deposit.id, turn, outbox.Config{}), Inputs: inputs}
}

func TestAnswersOfAnOvertakenBatchFitOneOrder(t *testing.T) {
	t.Parallel()
	turnstile().Check(t, t)
}

func TestABatchThatMixesTwoMomentsIsReported(t *testing.T) {
	t.Parallel()
	s := turnstile()

	// Without the call's context, the read cannot say that it must be repeated.
	readFor := s.Write.Fold.ReadFor
	s.Write.Fold.ReadFor = func(table outbox.Table[int], _ context.Context, key string, ids []string) (outbox.Record[int, int], error) {
		return readFor(table, t.Context(), key, ids)
	}
	mustFail(t, s, "fit one order.*insufficient funds.*overtaken by")
}
