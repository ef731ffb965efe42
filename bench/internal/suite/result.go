package suite

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
)

// Result is what was measured for one workload on one database.
type Result struct {
	Database, Workload string
	Contenders         []string                 // The first is the baseline.
	Samples            map[string][]load.Sample // By contender, one per round.
}

// Rounds is a figure from each round.
type Rounds []float64

// Median returns the middle figure, or the lower of the two in the middle.
func (r Rounds) Median() float64 { return slices.Sorted(slices.Values(r))[(len(r)-1)/2] }

// String returns the median.
func (r Rounds) String() string { return report.Number(r.Median()) }

// WithRange returns the median, followed by the lowest and the highest figure.
func (r Rounds) WithRange() string {
	return fmt.Sprintf("%v (%s to %s)", r, report.Number(slices.Min(r)), report.Number(slices.Max(r)))
}

func (r Result) each(contender string, figure func(load.Sample) float64) (all Rounds) {
	for _, s := range r.Samples[contender] {
		all = append(all, figure(s))
	}
	return all
}

// Rate returns a contender's entries per second.
func (r Result) Rate(contender string) Rounds {
	return r.each(contender, func(s load.Sample) float64 { return s.PerSecond })
}

// Ratio returns a contender's throughput relative to that of the baseline in the same round.
func (r Result) Ratio(contender string) Rounds { return r.RatioTo(contender, r.Contenders[0]) }

// RatioTo returns a contender's throughput relative to that of other in the same round.
func (r Result) RatioTo(contender, other string) Rounds {
	ratios := r.Rate(contender)
	for round, baseline := range r.Rate(other) {
		ratios[round] /= baseline
	}
	return ratios
}

// P50 returns a contender's median latency in milliseconds.
func (r Result) P50(contender string) Rounds {
	return r.each(contender, func(s load.Sample) float64 { return float64(s.P50) / float64(time.Millisecond) })
}

// P99 returns the 99th percentile of a contender's latency in milliseconds.
func (r Result) P99(contender string) Rounds {
	return r.each(contender, func(s load.Sample) float64 { return float64(s.P99) / float64(time.Millisecond) })
}

// Count returns one of a contender's further figures.
func (r Result) Count(contender, name string) Rounds {
	return r.each(contender, func(s load.Sample) float64 { return s.Counts[name] })
}

// Errors returns the number of a contender's errors in all rounds.
func (r Result) Errors(contender string) (n int) {
	for _, s := range r.Samples[contender] {
		n += s.Errors
	}
	return n
}

// Title names the database and the workload.
func (r Result) Title() string { return r.Database + ", " + r.Workload }

// String returns a table with all figures.
func (r Result) String() string {
	var t report.Tables
	for _, c := range r.Contenders {
		row := t.Row(r.Title(), c)
		row.Set("entries/s", r.Rate(c).WithRange())
		row.Set("ratio", r.Ratio(c).WithRange())
		row.Set("p50 ms", r.P50(c))
		row.Set("p99 ms", r.P99(c))
		row.Set("errors", r.Errors(c))
		for _, name := range slices.Sorted(maps.Keys(r.Samples[c][0].Counts)) {
			row.Set(name, r.Count(c, name))
		}
	}
	return t.String()
}

// HighestRate returns the median throughput of the fastest contender.
func (r Result) HighestRate() (highest float64) {
	for _, name := range r.Contenders {
		highest = max(highest, r.Rate(name).Median())
	}
	return highest
}
