package servicetest

import (
	"fmt"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
)

// add is the command of a counter, and its event. Unless To is empty, N moves there by a message.
type add struct {
	N  int
	To string `json:",omitempty"`
}

type (
	counters = goferry.Service[int, add, add]
	entry    = goferry.Entry[add]
)

const errNegative = goferry.Rejection("negative")

// counter defines a sum that cannot become negative.
func counter(views ...goferry.View[add]) goferry.Definition[int, add, add] {
	return checkedCounter("counter", func(add) error { return nil }, views...)
}

// checkedCounter is a counter with another name, whose decide first returns any error of check.
func checkedCounter(name string, check func(add) error, views ...goferry.View[add]) goferry.Definition[int, add, add] {
	evolve := func(sum int, e add) int {
		if e.To != "" {
			return sum - e.N
		}
		return sum + e.N
	}
	d := goferry.Define(name, func(sum int, c add) ([]add, error) {
		if err := check(c); err != nil {
			return nil, err
		}
		if next := evolve(sum, c); next < 0 {
			return nil, fmt.Errorf("%w: %d", errNegative, next)
		}
		return []add{c}, nil
	}, evolve)
	d.Messages = func(_ string, e add) []goferry.Message[add, add] {
		if e.To == "" {
			return nil
		}
		return []goferry.Message[add, add]{{To: e.To, Command: add{N: e.N}, IfRejected: []add{{N: e.N}}}}
	}
	d.Views = views
	return d
}

func (s scene) submit(service *counters, key, id string, command add, want error) goferry.Result[add] {
	s.Helper()
	result, err := service.Submit(s.Context(), key, id, command)
	assert.MustErrorIs(s, err, want)
	return result
}

func (s scene) wantSum(service *counters, key string, want int) {
	s.Helper()
	got, _, err := service.State(s.Context(), key)
	assert.Must(s, err)
	assert.DeepEqual(s, got, want)
}
