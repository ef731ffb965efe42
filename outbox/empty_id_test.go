package outbox_test

import (
	"errors"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/testenv/arrange"
	"github.com/goferry/goferry/outbox"
)

func TestLanesByHandRefuseOnlyTheEmptyID(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		write := shopOf(changeThenCheck, outbox.Config{})
		table := outbox.InMemory[slip]()
		lanes := ferry.PerKey(ferry.Config{Linger: arrange.Linger, Values: ferry.NoValues}, func(order) string { return "k" }, write.Provide(table).Call)
		defer lanes.Close(t.Context())

		outcomes, errs := lanes.SubmitAll(t.Context(), []order{bolts("a", 1), bolts("", 5), bolts("", -50), bolts("", 7), bolts("b", 1)})

		assert.NoError(t, errors.Join(errs[0], errs[2], errs[4]))
		for _, err := range []error{errs[1], errs[3]} {
			assert.Equal(t, failure.IsBadInput(err), true)
			assert.ErrorContains(t, err, "ID is empty")
		}
		assert.ErrorIs(t, outcomes[2].Result.Rejection, errShortage) // A step can still reject it with an error of its own.
		assert.Equal(t, assert.Value(write.Fold.Read(table, t.Context(), "k")).State.Stock["bolt"], 2)
	})
}

func TestAStoredEmptyIDOpensButHasNoDuplicates(t *testing.T) {
	t.Parallel()
	table := outbox.InMemory[int]()
	assert.Value(table.Swap(t.Context(), "k", "", []byte(`{"outbox":[{"id":"","row":5}],"version":1,"state":5}`), true))
	call := counter(outbox.Config{}).Provide(table).Call

	assert.ErrorIs(t, assert.Err(call(t.Context(), "k", []string{""})), backends.ErrInvalid)

	assert.Equal(t, assert.Value(call(t.Context(), "k", []string{"a"}))[0].Result.Row, 6)
	assert.EqualSlices(t, assert.Value(table.Rows(t.Context(), "k")), []int{5, 6})
}

func TestAWindowWithTheEmptyIDOpensButHasNoDuplicates(t *testing.T) {
	t.Parallel()
	table := outbox.InMemory[int]()
	assert.Value(table.Swap(t.Context(), "k", "", []byte(`{"version":1,"state":5,"window":{"ids":[""],"outputs":[5]}}`), false))
	call := counter(outbox.Config{Window: 10}).Provide(table).Call

	assert.ErrorIs(t, assert.Err(call(t.Context(), "k", []string{""})), backends.ErrInvalid)
	assert.Equal(t, assert.Value(call(t.Context(), "k", []string{"a"}))[0].Result.Row, 6)
}
