package suite_test

import (
	"context"
	"io"
	"testing"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/internal/assert"
)

func TestABaselineKeepsThePoolWithTheBestMedian(t *testing.T) {
	t.Parallel()
	ratesByPool := map[int][]float64{0: {8, 8, 8}, 1: {1, 1, 1}, 4: {4, 2, 4}, 16: {3, 9, 3}}

	round := func(_ context.Context, w suite.Workload, _ string) (load.Sample, error) {
		rates := ratesByPool[w.Pool]
		ratesByPool[w.Pool] = rates[1:]
		return load.Sample{PerSecond: rates[0], Counts: map[string]float64{}}, nil
	}
	s := suite.Suite{
		Workloads: []suite.Workload{{Contenders: []string{"plain", "ours"}, Pools: map[string][]int{"plain": {1, 4, 16}}}},
		Start: func(context.Context, string, suite.Config) (suite.Session, error) {
			return suite.Session{Round: round, Close: func() error { return nil }}, nil
		},
	}

	results, err := s.Run(t.Context(), io.Discard, t.TempDir(), suite.Config{Rounds: 3})
	assert.Must(t, err)
	assert.EqualSlices(t, results[0].Count("plain", suite.PoolSize), suite.Rounds{4, 4, 4})
	assert.EqualSlices(t, results[0].Ratio("ours"), suite.Rounds{2, 4, 2})
}
