package outbox_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// This file tests that a rejection is true of the state that is kept, and stays as the step has made it.

// soldOut is a rejection that can refer to the state's maps and slices.
type soldOut struct {
	stock map[string]int
	log   []string
}

func (s *soldOut) Error() string { return "sold out" }

func soldOutOf(o outbox.Outcome[slip]) *soldOut {
	rejection, _ := errors.AsType[*soldOut](o.Result.Rejection)
	return rejection
}

// sellSeat gives an order the seat that it names, or else any free one. It checks first, and changes only a copy.
func sellSeat(s shop, o order) (shop, slip, error) {
	if s.Stock == nil {
		s.Stock = map[string]int{"a": 1, "b": 1, "c": 1, "d": 1, "e": 1, "f": 1}
	}

	seat := o.Item
	for other, free := range s.Stock {
		if seat == "" && free == 1 {
			seat = other
		}
	}
	if s.Stock[seat] == 0 {
		return s, slip{}, &soldOut{} // Its type causes a third run.
	}

	s.Stock = maps.Clone(s.Stock)
	s.Stock[seat] = 0
	return s, slip{Unit: &unit{seat}}, nil
}

func TestABatchIsSingleInputs_NoFreeSeatIsRefused(t *testing.T) {
	t.Parallel()
	write := shopOf(sellSeat, outbox.Config{})
	batch := []order{{ID: "1"}, {ID: "2"}, {ID: "3", Item: "a"}, {ID: "4", Item: "b"}, {ID: "5", Item: "c"}}

	rejections := 0
	for range 200 {
		outcomes, state := callShop(t, write, outbox.InMemory[slip](), batch...)

		var sold []string
		for i, o := range outcomes {
			if o.Result.Rejection == nil {
				sold = append(sold, o.Result.Row.Unit.Name)
				assert.Equal(t, state.Stock[o.Result.Row.Unit.Name], 0)
				continue
			}

			rejections++
			if !slices.Contains(sold, batch[i].Item) {
				t.Fatalf("seat %s was refused, although only %v were sold", batch[i].Item, sold)
			}
		}
	}
	assert.Equal(t, rejections > 0, true)
}

func TestAnErrorThatCanReferToTheStateCausesAThirdRunOnlyAheadOfAChange(t *testing.T) {
	t.Parallel()
	const size = 100
	calls := 0
	write := shopOf(func(s shop, o order) (shop, slip, error) {
		calls++
		return sellSeat(s, o)
	}, outbox.Config{})

	var unknownSeats []order
	for i := range size {
		unknownSeats = append(unknownSeats, order{ID: strconv.Itoa(i), Item: "z"})
	}

	callShop(t, write, outbox.InMemory[slip](), unknownSeats...)
	assert.Equal(t, calls, 2*size) // No input changes what these errors could refer to.

	calls = 0
	callShop(t, write, outbox.InMemory[slip](), append(unknownSeats, order{ID: "last"})...)
	assert.Equal(t, calls, 3*(size+1))
}

// One rejection leaves a trace, for which the first run rejects every second input after it. Those are accepted in the end.
func TestFalseRejectionsOfTheFirstRunCostNoCopiesOfTheState(t *testing.T) {
	t.Parallel()
	states := map[uintptr]map[string]int{}
	write := shopOf(func(s shop, o order) (shop, slip, error) {
		states[addressOf(s.Stock)] = s.Stock
		return moveOrCount(s, o)
	}, outbox.Config{})

	batch := []order{bolts("delivery", 100), bolts("too many", -1000)}
	for i := range 50 {
		batch = append(batch, order{ID: fmt.Sprint("nut", i), Item: "nut", N: 1}, bolts(fmt.Sprint("bolt", i), -1))
	}
	_, state := callShop(t, write, outbox.InMemory[slip](), batch...)

	assert.DeepEqual(t, state.Stock, map[string]int{"bolt": 50, "nut": 50})
	if len(states) > 10 {
		t.Errorf("the step has seen %d states, want at most 10", len(states))
	}
}

// A slice that has grown by append has spare capacity, in which the next append writes without changing the state.
func TestABatchIsSingleInputs_ARejectionShowsNoLaterRejection(t *testing.T) {
	t.Parallel()
	upToThree := func(s shop, o order) (shop, slip, error) {
		log := append(s.Log, o.ID)
		if len(log) > 3 {
			return s, slip{}, &soldOut{log: log}
		}

		s.Log = log
		return s, slip{}, nil
	}

	outcomes, _ := callShop(t, shopOf(upToThree, outbox.Config{}), outbox.InMemory[slip](),
		order{ID: "a"}, order{ID: "b"}, order{ID: "c"}, order{ID: "ann"}, order{ID: "bob"})

	assert.EqualSlices(t, soldOutOf(outcomes[3]).log, []string{"a", "b", "c", "ann"})
	assert.EqualSlices(t, soldOutOf(outcomes[4]).log, []string{"a", "b", "c", "bob"})
}

// Stored rejections are repeated on a copy of the state. The step rejects the first again, and would now accept the second,
// for which it changes that copy.
func TestARepeatedRejectionShowsNoLaterInput(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		o := openShop(t, func(s shop, o order) (shop, slip, error) {
			if s.Stock[o.Item]+o.N < 0 {
				return s, slip{}, &soldOut{stock: s.Stock}
			}
			return moveOrCount(s, o)
		})

		lines := []order{bolts("many", -100), bolts("few", -5)}
		_, errs := o.SubmitInOrder(t.Context(), lines)
		assert.NoError(t, errors.Join(errs...))
		assert.Value(o.Submit(t.Context(), bolts("delivery", 10)))

		outcomes, errs := o.SubmitInOrder(t.Context(), lines)

		assert.NoError(t, errors.Join(errs...))
		assert.Equal(t, decisionsOf(outcomes), "--")
		assert.DeepEqual(t, soldOutOf(outcomes[0]).stock, map[string]int{"bolt": 10})
	})
}

func TestChecksFirst_ABatchRunsOnce(t *testing.T) {
	t.Parallel()
	calls := ""
	counting := func(s shop, o order) (shop, slip, error) {
		calls += o.ID
		return checkThenChange(s, o)
	}

	outcomes, state := callShop(t, shopOf(counting, outbox.Config{ChecksFirst: true}), outbox.InMemory[slip](),
		bolts("a", 1), bolts("X", -5), bolts("b", 1), bolts("Y", -5), bolts("c", 1))

	assert.Equal(t, calls, "aXbYc")
	assert.Equal(t, fmt.Sprint(decisionsOf(outcomes), " ", state.Stock["bolt"]), "+-+-+ 3")
}

func TestChecksFirst_AStepThatKeepsItGetsTheResultsOfSingleInputs(t *testing.T) {
	t.Parallel()
	write := shopOf(checkThenChange, outbox.Config{ChecksFirst: true})

	rapid.Check(t, func(t *rapid.T) {
		orders := drawOrders(t, true)
		size := rapid.IntRange(2, 20).Draw(t, "size")

		singly := storyOf(t, write, slices.Collect(slices.Chunk(orders(), 1)))
		assert.EqualSlices(t, storyOf(t, write, slices.Collect(slices.Chunk(orders(), size))), singly)
	})
}

// The documentation of ChecksFirst gives this case.
func TestChecksFirst_ABrokenPromiseStoresTheRejectedChange(t *testing.T) {
	t.Parallel()
	for checksFirst, want := range map[bool]int{false: 100, true: -400} {
		_, state := callShop(t, shopOf(moveOrCount, outbox.Config{ChecksFirst: checksFirst}), outbox.InMemory[slip](),
			bolts("a", 100), bolts("b", -500), order{ID: "c", Item: "nut", N: 1})

		assert.Equal(t, state.Stock["bolt"], want)
	}
}
