package projected_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

type addition[ID comparable] struct {
	id ID
	n  int
}

// summingLogs returns a pipeline that rejects negative numbers, and answers with the sum.
func summingLogs[ID comparable]() (backends.LogStore[string, int, ID, int], projected.Provided[*backends.Error, string, addition[ID], ID, int]) {
	type Store = backends.LogStore[string, int, ID, int]

	write := projected.OnLogs(
		func(a addition[ID]) ID { return a.id },
		func(sum int, a addition[ID], _ int64) (int, int, int, bool) {
			return sum + a.n, sum + a.n, sum + a.n, a.n >= 0
		},
		func(at backends.At[ID, int]) int { return at.Entry },
		schedule.Recurs(1),
		projected.StateView("sums", func(Store, context.Context, string, int, int64) error { return nil }),
	)

	store := memory.NewLog[string, int, ID, int]()
	return store, write.Provide(store)
}

func TestALogRefusesOnlyTheEmptyID(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		store, write := summingLogs[string]()
		lanes := ferry.PerKey(ferry.Config{Linger: time.Millisecond}, func(addition[string]) string { return "k" }, write.Call)
		defer lanes.Close(t.Context())

		_, errs := lanes.SubmitAll(t.Context(), []addition[string]{{"a", 1}, {"", 5}, {"", -1}, {"", 7}, {"b", 1}})

		assert.NoError(t, errors.Join(errs[0], errs[2], errs[4])) // A step can still reject it.
		for _, err := range []error{errs[1], errs[3]} {
			assert.Equal(t, failure.IsBadInput(err), true)
			assert.ErrorContains(t, err, "ID is empty")
		}
		assert.Equal(t, assert.Value(store.Read(t.Context(), "k")).State, 2)
	})
}

func TestALogWithAStoredEmptyIDOpens(t *testing.T) {
	t.Parallel()
	store, write := summingLogs[string]()
	read := assert.Value(store.Read(t.Context(), "k"))
	assert.Value(store.Commit(t.Context(), "k", read, read.Append("", 5, 5)))

	outcomes := assert.Value(write.Call(t.Context(), "k", []addition[string]{{"", 5}, {"a", 1}}))
	assert.Equal(t, outcomes[0].Result, 5)
	assert.Equal(t, outcomes[1].Result, 6)
}

func TestALogTakesTheIDZero(t *testing.T) {
	t.Parallel()
	_, write := summingLogs[int]()
	outcomes := assert.Value(write.Call(t.Context(), "k", []addition[int]{{0, 5}, {1, 1}}))
	assert.Equal(t, outcomes[1].Result, 6)
}
