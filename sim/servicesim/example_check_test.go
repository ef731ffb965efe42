package servicesim_test

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/sim/servicesim"
)

// checkShows is the body of a test: no history of retries, crashes and upgrades may oversell a show.
func checkShows(t *testing.T) {
	const capacity = 10

	show := goferry.Define("show", func(sold, seats int) ([]int, error) {
		if sold+seats > capacity {
			return nil, goferry.Rejection("sold out")
		}
		return []int{seats}, nil
	}, func(sold, seats int) int { return sold + seats })

	shows := servicesim.For(show, rapid.IntRange(1, capacity))
	shows.Invariant = func(o servicesim.Outcome) error {
		for name, sold := range shows.States(o) {
			if sold > capacity {
				return fmt.Errorf("show %s has sold %d seats", name, sold)
			}
		}
		return nil
	}

	servicesim.Check(t, shows)
}

// Check needs a running test, so this example has no output.
func ExampleCheck() {
	var t *testing.T // The parameter of your test.
	checkShows(t)
}
