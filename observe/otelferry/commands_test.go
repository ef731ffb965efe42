package otelferry_test

import (
	"testing"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/observe/otelferry"
)

func TestCommandCounts(t *testing.T) {
	t.Parallel()

	positive := func(_, n int) ([]int, error) {
		if n < 0 {
			return nil, goferry.Rejection("negative")
		}

		return []int{n}, nil
	}

	l := listen()
	sum := goferry.Define("sum", positive, func(sum, n int) int { return sum + n })
	sum.Instrument = otelferry.Instrument(l.Config)

	sums, err := goferry.Open(t.Context(), goferry.Memory(), sum)
	assert.Must(t, err)

	for id, n := range map[string]int{"a": 1, "b": 2, "c": -1} {
		for range 2 {
			_, _ = sums.Submit(t.Context(), "k", id, n) // The counts show the results.
		}
	}

	l.want(t, map[string]string{
		"goferry.commands{goferry.command.result=accepted,goferry.name=sum}":  "2",
		"goferry.commands{goferry.command.result=rejected,goferry.name=sum}":  "1",
		"goferry.commands{goferry.command.result=duplicate,goferry.name=sum}": "3",
	})
	assert.Must(t, sums.Close(t.Context()))
}
