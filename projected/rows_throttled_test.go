package projected_test

import (
	"context"
	"slices"
	"strconv"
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
	type idStore = *memory.RowStore[string, []string, string, string]

	rows := func(ids []string) seq { return rowOf(record{log: ids}) }
	add := func(ids []string, id string) ([]string, string, bool) {
		longest = max(longest, len(ids)+1)
		return append(slices.Clip(ids), id), id, true
	}
	put := func(s idStore, ctx context.Context, key string, ids []string) []error {
		time.Sleep(5 * time.Millisecond)
		if err := gate.Admit(); err != nil {
			return slices.Repeat([]error{err}, len(ids))
		}
		return s.Put(ctx, key, ids)
	}

	step := backends.StepForgetting(add, func([]string) []string { return nil })
	commit := fold.New[error](ident, idStore.Read, step, idStore.Commit, schedule.Recurs(3))
	project := projected.Rows(backends.RowsOf(rows), idStore.Missing, put, idStore.Clear)
	write := projected.New(commit, page.Pending, project).Provide(memory.NewRows[string](rows, ident))
	lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(string) string { return "k" }, write.Call)

	quotatest.Arrive(1000, 100, func(id int) { assert.NoError(t, assert.Err(lanes.Submit(t.Context(), strconv.Itoa(id)))) })
	assert.Must(t, lanes.Close(t.Context()))
	return longest
}
