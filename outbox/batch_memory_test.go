package outbox_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"sync"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/suites/outboxtest"
	"github.com/goferry/goferry/outbox"
)

// This file tests what a batch does with the memory of its callers.

// customer is an entry of the application's cache, and is stored as its name. A lock elsewhere guards the other fields.
type customer struct {
	Name   string
	Total  int
	Visits map[string]int
}

func (c *customer) MarshalText() ([]byte, error) { return []byte(c.Name), nil }

func (c *customer) UnmarshalText(name []byte) error {
	c.Name = string(name)
	return nil
}

// guest is a customer without marshal methods.
type guest struct {
	Name   string
	Total  int            `json:"-"`
	Visits map[string]int `json:"-"`
}

// bannedError is a rejection that points to the application's memory.
type bannedError struct{ buyer *customer }

func (e *bannedError) Error() string { return e.buyer.Name + " is banned" }

func TestABatchKeepsWhatOthersWriteBehindAnInputsPointer(t *testing.T) {
	t.Parallel()
	ann := &customer{Name: "ann", Visits: map[string]int{}}
	visit := sync.OnceFunc(func() { ann.Visits["cart"]++ }) // It stands for a request that comes while the step runs.

	step := func(s shop, o order) (shop, slip, error) {
		visit()
		return checkThenChange(s, o)
	}
	callShop(t, shopOf(step, outbox.Config{}), outbox.InMemory[slip](),
		order{ID: "a", Item: "bolt", Buyer: ann}, order{ID: "b", Item: "bolt", N: -1, Buyer: ann})

	assert.Equal(t, ann.Visits["cart"], 1)
}

// The race detector reports each read of what the other goroutine writes, because nothing orders the two.
func TestABatchReadsNothingBehindAPointerThatIsNotStored(t *testing.T) {
	t.Parallel()
	for name, sell := range map[string]func(shop, order) (shop, error){
		"a check first": func(s shop, o order) (shop, error) {
			if o.N < 0 {
				return s, errShortage
			}
			s.Buyer = o.Buyer
			return s, nil
		},
		"unstored fields": func(s shop, o order) (shop, error) {
			if o.N < 0 {
				return s, errShortage
			}
			s.Guest = o.Guest
			return s, nil
		},
		"a rejection with a pointer": func(s shop, o order) (shop, error) {
			if o.N < 0 {
				return s, &bannedError{o.Buyer}
			}
			return s, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			ann, bob := &customer{Name: "ann", Visits: map[string]int{}}, &guest{Name: "bob", Visits: map[string]int{}}
			var others sync.WaitGroup
			others.Go(func() {
				for range 1000 {
					ann.Total++
					ann.Visits["home"]++
					bob.Total++
					bob.Visits["home"]++
				}
			})

			step := func(s shop, o order) (shop, slip, error) {
				next, err := sell(s, o)
				next.Log = append(slices.Clone(s.Log), o.ID)
				return next, slip{}, err
			}
			_, state := callShop(t, shopOf(step, outbox.Config{}), outbox.InMemory[slip](),
				order{ID: "a", Buyer: ann, Guest: bob}, order{ID: "b", N: -1, Buyer: ann}, order{ID: "c", Buyer: ann, Guest: bob})

			others.Wait()
			assert.EqualSlices(t, state.Log, []string{"a", "c"})
			assert.EqualSlices(t, []int{ann.Total, ann.Visits["home"], bob.Total, bob.Visits["home"]}, []int{1000, 1000, 1000, 1000})
		})
	}
}

// Without a conflict or a cache, a step that checks first gets the results of one run, even if it writes through an input's pointer.
func TestAKeptPointerIsChangedOnceBesideACleanRejection(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change func(*shop) error
		want   int
	}{
		"a count": {func(s *shop) error { s.Last.N++; return nil }, 11},
		"a status": {func(s *shop) error {
			if s.Last.N == 0 {
				return errNoItem
			}
			s.Last.N = 0
			return nil
		}, 0},
		"a second run that panics": {func(s *shop) error { s.Last.N = 1 / s.Last.N; return nil }, 0},
		"beside an index":          {func(s *shop) error { s.Last.N++; s.index = map[string]int{}; return nil }, 11},
	} {
		t.Run(name, func(t *testing.T) {
			step := func(s shop, o order) (shop, slip, error) {
				switch {
				case o.N < 0:
					return s, slip{}, errShortage
				case o.Last != nil:
					s.Last = o.Last
					return s, slip{}, nil
				}
				err := test.change(&s)
				return s, slip{}, err
			}
			outcomes, state := callShop(t, shopOf(step, outbox.Config{}), outbox.InMemory[slip](),
				order{ID: "a", Last: &orderLine{10}}, order{ID: "b"}, bolts("c", -1))

			assert.NoError(t, outcomes[1].Result.Rejection)
			assert.ErrorIs(t, outcomes[2].Result.Rejection, errShortage)
			assert.Equal(t, state.Last.N, test.want)
		})
	}
}

func TestTheStepMayChangeASliceOfASubmittedInput(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		discount := func(s shop, o order) (shop, slip, error) {
			o.Cents[0] -= 100
			s.Last = &orderLine{int(o.Cents[0])}
			return s, slip{}, nil
		}
		table := &conflictingOnce{Table: outbox.InMemory[slip]()}
		o := outboxtest.Open(t, shopOf(discount, outbox.Config{}), table, func(order) string { return "k" }, outbox.Options{})

		cents := []int64{1000}
		assert.Value(o.Submit(t.Context(), order{ID: "a", Cents: cents}))

		assert.Equal(t, assert.Value(o.State(t.Context(), "k")).Last.N, 900)
		assert.Equal(t, cents[0], 1000)
	})
}

func TestAnOutboxByHandCopiesATableOnceAndOnlyIfTheStateCanKeepIt(t *testing.T) {
	t.Parallel()
	prices, cents := map[string]int{"bolt": 1}, []int64{1}
	var seen []order
	write := shopOf(func(s shop, o order) (shop, slip, error) {
		seen = append(seen, o)
		return s, slip{}, nil
	}, outbox.Config{})

	callShop(t, write, outbox.InMemory[slip](), order{ID: "a", Stock: prices})
	callShop(t, write, outbox.InMemory[slip](), order{ID: "b", Stock: prices, Cents: cents}, order{ID: "c", Stock: prices})

	assert.Equal(t, addressOf(seen[0].Stock), addressOf(prices))
	assert.Equal(t, addressOf(seen[1].Stock) == addressOf(prices), false)
	assert.Equal(t, addressOf(seen[2].Stock), addressOf(seen[1].Stock))
	assert.Equal(t, &seen[1].Cents[0], &cents[0])
}

func addressOf(m map[string]int) uintptr { return reflect.ValueOf(m).Pointer() }

func TestRepeatedRejectionsShareOneCopyOfTheState(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		states := map[uintptr]map[string]int{}
		o := openShop(t, func(s shop, o order) (shop, slip, error) {
			states[addressOf(s.Stock)] = s.Stock
			if o.N < 0 {
				return s, slip{}, fmt.Errorf("%w: %d are left", errShortage, s.Stock[o.Item])
			}
			return moveOrCount(s, o)
		})

		var chunk []order
		for i := range 50 {
			chunk = append(chunk, bolts(strconv.Itoa(i), -5))
		}

		// The first redelivery gets the same errors, and the second gets others.
		for i, id := range []string{"first", "first", "second"} {
			assert.Value(o.Submit(t.Context(), bolts(id, 1)))
			clear(states)
			outcomes, errs := o.SubmitInOrder(t.Context(), chunk)

			assert.NoError(t, errors.Join(errs...))
			assert.ErrorContains(t, outcomes[49].Result.Rejection, "1 are left")
			if len(states) != 2 {
				t.Errorf("delivery %d has %d states, want one for each of two runs", i, len(states))
			}
		}
	})
}

// A repeated rejection of a step that changes its state first must not mislead the next one.
func TestARepeatedRejectionIsTheStepsOwnErrorBehindATrace(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		o := openShop(t, func(s shop, o order) (shop, slip, error) {
			next, row, err := moveOrCount(s, o)
			if err != nil {
				err = &strconv.NumError{Num: strconv.Itoa(next.Stock[o.Item]), Err: err}
			}
			return next, row, err
		})
		chunk := []order{bolts("a", 1), bolts("b", -5), bolts("c", -5)}
		_, errs := o.SubmitInOrder(t.Context(), chunk)
		assert.NoError(t, errors.Join(errs...))

		outcomes, _ := o.SubmitInOrder(t.Context(), chunk)
		repeated, _ := errors.AsType[*strconv.NumError](outcomes[2].Result.Rejection)
		assert.DeepEqual(t, repeated, &strconv.NumError{Num: "-4", Err: errShortage})
	})
}

func TestARejectionIsRepeatedOnTheStateAtItsPlace(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		o := openShop(t, func(s shop, o order) (shop, slip, error) {
			if s.Stock[o.Item]+o.N < 0 {
				return s, slip{}, &strconv.NumError{Num: strconv.Itoa(s.Stock[o.Item]), Err: errShortage}
			}
			return moveOrCount(s, o)
		})
		_, errs := o.SubmitInOrder(t.Context(), []order{bolts("a", -5), bolts("b", 1), bolts("c", -5), bolts("d", -1)})
		assert.NoError(t, errors.Join(errs...))

		outcomes, _ := o.SubmitInOrder(t.Context(), []order{bolts("a", -5), bolts("new", 1), bolts("c", -5)})
		repeated, _ := errors.AsType[*strconv.NumError](outcomes[2].Result.Rejection)
		assert.DeepEqual(t, repeated, &strconv.NumError{Num: "1", Err: errShortage})
	})
}

// lockedSet is built like the sets of common libraries, and is encoded in another order each time.
type lockedSet struct {
	mu    sync.Mutex
	items map[string]bool
}

func (s *lockedSet) MarshalJSON() ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return []byte(textOf(slices.Collect(maps.Keys(s.items)))), nil
}

func (s *lockedSet) UnmarshalJSON(text []byte) error {
	var items []string
	err := json.Unmarshal(text, &items)

	s.items = map[string]bool{}
	for _, item := range items {
		s.items[item] = true
	}
	return err
}

// A second run would find the set as the first has left it.
func TestALoadedStateThatCannotBeCopiedGetsOneRun(t *testing.T) {
	t.Parallel()
	register := func(s shop, o order) (shop, slip, error) {
		if s.Seen.items[o.Item] {
			return s, slip{}, errNoItem
		}
		s.Seen.items[o.Item] = true
		return s, slip{}, nil
	}
	load := func(context.Context, string) (shop, error) {
		return shop{Seen: &lockedSet{items: map[string]bool{"ann": true, "bob": true}}}, nil
	}

	outcomes, state := callShop(t, outbox.StartFrom(shopOf(register, outbox.Config{}), load), outbox.InMemory[slip](),
		order{ID: "a", Item: "cy"}, order{ID: "b", Item: "ann"}, order{ID: "c", Item: "di"})

	assert.NoError(t, errors.Join(outcomes[0].Result.Rejection, outcomes[2].Result.Rejection))
	assert.ErrorIs(t, outcomes[1].Result.Rejection, errNoItem)
	assert.Equal(t, len(state.Seen.items), 4)
}
