package suite

import "github.com/goferry/goferry/bench/internal/load"

// PoolSize names the count that has the pool of a contender in [Workload.Pools].
const PoolSize = "pool"

// trial is a contender with one size of its pool, or with 0 if it has no choice.
type trial struct {
	contender string
	pool      int
}

// trials returns what each round of w measures.
func (w Workload) trials() (all []trial) {
	for _, contender := range w.Contenders {
		pools := w.Pools[contender]
		if len(pools) == 0 {
			pools = []int{0}
		}

		for _, pool := range pools {
			all = append(all, trial{contender, pool})
		}
	}
	return all
}

// withBestPools returns the samples of each contender's trial with the highest median rate. Choosing again in every round
// would turn noise into an advantage.
func withBestPools(trials []trial, samples map[trial][]load.Sample) map[string][]load.Sample {
	best := map[string][]load.Sample{}
	for _, t := range trials {
		earlier, found := best[t.contender]
		if !found || medianRate(samples[t]) > medianRate(earlier) {
			best[t.contender] = samples[t]
		}
	}
	return best
}

func medianRate(samples []load.Sample) float64 {
	var rates Rounds
	for _, s := range samples {
		rates = append(rates, s.PerSecond)
	}
	return rates.Median()
}
