package ferry_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/hint"
)

func TestOnlyThePartsOfABatchKnowWhyItWasSplit(t *testing.T) {
	t.Parallel()
	refusal := &divisible{culprit: -1}
	var knew []bool

	call := func(ctx context.Context, _ int, inputs []int) ([]int, error) {
		knew = append(knew, errors.Is(hint.SplitCause(ctx), refusal))
		if len(inputs) > 1 {
			return nil, refusal
		}
		return inputs, nil
	}
	f := openPerKey(t, ferry.Config{Linger: time.Hour, MaxBatch: 2}, func(int) int { return 1 }, call)

	f.SubmitAll(t.Context(), []int{1, 2})
	f.SubmitAll(t.Context(), []int{3, 4})
	assert.EqualSlices(t, knew, []bool{false, true, true, false, true, true})
}
