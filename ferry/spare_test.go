package ferry_test

import (
	"context"
	"testing"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/pipeline/callctx"
)

// In each case, all inputs but the last fit.
func TestSpareCapacityIsHalfOfEachLimit(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		cfg    ferry.Config
		inputs []string
	}{
		"per key":                        {ferry.Config{MaxQueuedPerKey: 4}, []string{"a1", "a2", "b1", "a3"}},
		"count":                          {ferry.Config{MaxQueued: 4}, []string{"a1", "b1", "c1"}},
		"weight":                         {ferry.Config{MaxQueuedWeight: 10}, []string{"a1*3", "b1*2", "c1*1"}},
		"an empty queue takes any input": {ferry.Config{MaxQueuedWeight: 10}, []string{"a1*8", "b1*1"}},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			f := ferry.PerKeyWeighed(tt.cfg, keyOf, weigh, func(_ context.Context, _ string, inputs []string) ([]string, error) {
				return inputs, nil
			})

			outs, errs := f.SubmitAll(callctx.WithSpare(t.Context(), f), tt.inputs)

			last := len(tt.inputs) - 1
			assert.EqualSlices(t, outs[:last], tt.inputs[:last])
			assert.ErrorIs(t, errs[last], callctx.ErrNoSpare)
			assert.NoError(t, f.Close(t.Context()))
		})
	}
}
