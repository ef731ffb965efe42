package projected_test

import (
	"context"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/quotatest"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// A record forgets its entries only after a projection has written all of them.
func TestThrottledRowsDoNotKeepARecordGrowing(t *testing.T) {
	t.Parallel()
	for name, gate := range map[string]*quotatest.Gate{"1 in 50": quotatest.OneIn(50), "50 a second": quotatest.Bucket(50, 50)} {
		assert.RunInBubble(t, name, func(t *testing.T) {
			if longest := longestRecordBehind(t, gate); longest > 50 {
				t.Errorf("the record grew to %d entries", longest)
			}
			assert.Equal(t, gate.HasThrottled(), true)
		})
	}
}

// longestRecordBehind submits 100 inputs a second to one key, whose puts must pass gate.
func longestRecordBehind(t *testing.T, gate *quotatest.Gate) (longest int) {
	type idStore = *memory.RowStore[string, []int, int, int]

	self := func(id int) int { return id }
	rows := func(ids []int) iter.Seq2[int, int] {
		return func(yield func(int, int) bool) {
			for _, id := range ids {
				if !yield(id, id) {
					return
				}
			}
		}
	}
	add := func(ids []int, id int) ([]int, int, bool) {
		longest = max(longest, len(ids)+1)
		return append(slices.Clip(ids), id), id, true
	}
	put := func(s idStore, ctx context.Context, key string, ids []int) []error {
		time.Sleep(5 * time.Millisecond)
		if err := gate.Admit(); err != nil {
			return slices.Repeat([]error{err}, len(ids))
		}
		return s.Put(ctx, key, ids)
	}

	step := backends.StepForgetting(add, func([]int) []int { return nil })
	commit := fold.New[error](self, idStore.Read, step, idStore.Commit, schedule.Recurs(3))
	project := projected.Rows(backends.RowsOf(rows), idStore.Missing, put, idStore.Clear)
	write := projected.New(commit, backends.Record[[]int].Pending, project).Provide(memory.NewRows[string](rows, self))
	lanes := ferry.PerKey(ferry.Config{}, func(int) string { return "k" }, write.Call)

	quotatest.Arrive(1000, 100, func(id int) { assert.NoError(t, assert.Err(lanes.Submit(t.Context(), id))) })
	assert.Must(t, lanes.Close(t.Context()))
	return longest
}
