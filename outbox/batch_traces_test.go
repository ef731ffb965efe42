package outbox_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/outbox"
)

// This file has the traces of a rejection that are hard to find.

// decisionsOf has a + for each accepted input, and a - for each rejected one.
func decisionsOf(outcomes []outbox.Outcome[slip]) string {
	var decisions strings.Builder
	for _, o := range outcomes {
		if o.Result.Rejection == nil {
			decisions.WriteByte('+')
		} else {
			decisions.WriteByte('-')
		}
	}
	return decisions.String()
}

// upToAHundred adds before it checks. An N of 0 starts a new day.
func upToAHundred(s shop, o order) (shop, slip, error) {
	switch {
	case o.Item == "":
		return s, slip{}, errNoItem
	case s.Stock == nil, o.N == 0:
		s.Stock = map[string]int{}
	}

	s.Stock[o.Item] += o.N
	if s.Stock[o.Item] > 100 || o.N < 0 {
		return s, slip{}, errShortage
	}
	return s, slip{}, nil
}

func TestABatchIsSingleInputs_EachTraceIsFound(t *testing.T) {
	t.Parallel()
	inAnIndex := func(s shop, o order) (shop, slip, error) {
		if s.index == nil {
			s.index = map[string]int{"bolt": s.Stock["bolt"]}
		}
		next, row, err := upToAHundred(shop{Stock: s.index}, o)
		s.Stock = map[string]int{"bolt": next.Stock["bolt"]}
		return s, row, err
	}
	panicking := func(s shop, o order) (shop, slip, error) {
		if s.Stock["bolt"] > 100 {
			panic("a stored amount is above the limit")
		}
		return upToAHundred(s, o)
	}
	besideASet := func(s shop, o order) (shop, slip, error) {
		s.Seen = &lockedSet{items: map[string]bool{"a": true, "b": true, "c": true}}
		return upToAHundred(s, o)
	}
	tooMuch := []order{bolts("a", 10), bolts("b", 500), bolts("c", 10)}

	for name, test := range map[string]struct {
		step  func(shop, order) (shop, slip, error)
		batch []order
		want  string
	}{
		"behind a clean rejection, and overwritten": {
			upToAHundred, []order{bolts("a", 10), {ID: "b"}, bolts("c", 500), bolts("d", 10), bolts("e", 0)}, "+--++ 0",
		},
		"two that cancel": {
			upToAHundred, []order{bolts("a", 50), {ID: "b"}, bolts("c", 60), bolts("d", 10), bolts("e", -70)}, "+--+- 60",
		},
		"in an index":                 {inAnIndex, tooMuch, "+-+ 20"},
		"one that causes a panic":     {panicking, tooMuch, "+-+ 20"},
		"beside an unstable encoding": {besideASet, tooMuch, "+-+ 20"},
	} {
		t.Run(name, func(t *testing.T) {
			outcomes, state := callShop(t, shopOf(test.step, outbox.Config{}), outbox.InMemory[slip](), test.batch...)
			assert.Equal(t, fmt.Sprint(decisionsOf(outcomes), " ", state.Stock["bolt"]), test.want)
		})
	}
}

// The step leaves a trace only if it meets the bolts before the nuts, so one run says nothing about another.
func TestABatchIsSingleInputs_ATraceThatDependsOnTheOrderOfAMap(t *testing.T) {
	t.Parallel()
	take := func(s shop, o order) (shop, slip, error) {
		if s.Stock == nil {
			s.Stock = map[string]int{"bolt": 10}
		}
		for item, n := range o.Stock {
			if s.Stock[item] < n {
				return s, slip{}, errShortage
			}
			s.Stock[item] -= n
		}
		return s, slip{}, nil
	}
	write := shopOf(take, outbox.Config{})

	for range 200 {
		_, state := callShop(t, write, outbox.InMemory[slip](), order{ID: "a"}, order{ID: "b", Stock: map[string]int{"bolt": 1, "nut": 1}})
		if state.Stock["bolt"] != 10 {
			t.Fatalf("%d bolts are left, want 10", state.Stock["bolt"])
		}
	}
}

func TestABatchIsSingleInputs_AStateBetweenTwoInputsNeedNotBeStorable(t *testing.T) {
	t.Parallel()
	rename := func(s shop, o order) (shop, slip, error) {
		s.Log = []string{o.Item}
		o.Item = "bolt"
		return upToAHundred(s, o)
	}

	outcomes, state := callShop(t, shopOf(rename, outbox.Config{}), outbox.InMemory[slip](),
		order{ID: "a", Item: "\xff", N: 10}, bolts("b", 500), bolts("c", 500), bolts("d", 10))

	assert.Equal(t, decisionsOf(outcomes), "+--+")
	assert.Equal(t, state.Stock["bolt"], 20)
}

// visits cannot be decoded if a count is 13.
type visits struct {
	From   netip.Addr // Its copies share memory, which no step can change.
	Counts map[string]unlucky
}

type unlucky int

func (u *unlucky) UnmarshalJSON(text []byte) error {
	n, err := strconv.Atoi(strings.ReplaceAll(string(text), "13", "unlucky"))
	*u = unlucky(n)
	return err
}

func (u unlucky) MarshalJSON() ([]byte, error) { return []byte(strconv.Itoa(int(u))), nil }

func loadedVisits() outbox.Pipeline[visits, int, int] {
	count := func(v visits, n int) (visits, int, error) {
		v.Counts["home"] += unlucky(n)
		if n < 0 {
			return v, 0, errShortage
		}
		return v, int(v.Counts["home"]), nil
	}

	return outbox.StartFrom(outbox.New(strconv.Itoa, count, outbox.Config{}), func(context.Context, string) (visits, error) {
		return visits{netip.MustParseAddr("192.0.2.1"), map[string]unlucky{}}, nil
	})
}

func TestABatchIsSingleInputs_ALoadedStateMayShareWhatTheStepLeavesAlone(t *testing.T) {
	t.Parallel()
	outcomes, err := loadedVisits().Provide(outbox.InMemory[int]()).Call(t.Context(), "k", []int{1, -5, 2})

	assert.Must(t, err)
	assert.Equal(t, outcomes[2].Result.Row, 3)
}

func TestABatchIsSingleInputs_AStateBetweenTwoInputsNeedNotBeDecodable(t *testing.T) {
	t.Parallel()
	outcomes, err := loadedVisits().Provide(outbox.InMemory[int]()).Call(t.Context(), "k", []int{13, -5, -6, 2})

	assert.Must(t, err)
	assert.Equal(t, outcomes[3].Result.Row, 15)
}

// sketch is stored as its totals, into which its marshal method flushes the latest items.
type sketch struct {
	totals map[string]int
	latest []string
}

func (s *sketch) MarshalJSON() ([]byte, error) {
	for _, item := range s.latest {
		s.totals[item]++
	}
	s.latest = nil
	return json.Marshal(s.totals)
}

func (s *sketch) UnmarshalJSON(text []byte) error { return json.Unmarshal(text, &s.totals) }

func TestABatchIsSingleInputs_AMarshalMethodMayFlush(t *testing.T) {
	t.Parallel()
	for name, rejection := range map[string]error{"in the second run": errShortage, "in the third run": shortage{}} {
		t.Run(name, func(t *testing.T) {
			count := func(s shop, o order) (shop, slip, error) {
				if o.N < 0 {
					return s, slip{}, rejection
				}
				if s.Views.totals == nil {
					s.Views.totals = map[string]int{}
				}
				s.Views.latest = append(s.Views.latest, o.Item)
				return s, slip{}, nil
			}

			_, state := callShop(t, shopOf(count, outbox.Config{}), outbox.InMemory[slip](), bolts("a", 1), bolts("b", -1), bolts("c", 1))
			assert.Equal(t, state.Views.totals["bolt"], 2)
		})
	}
}
