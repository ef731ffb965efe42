package perrow

import (
	"fmt"
	"slices"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
)

// interval is the measured time, which is the same for all processes.
type interval struct{ From, To time.Time }

// tally is what some callers have done in a round.
type tally struct {
	Warming int // Entries that were booked before the load.

	// These cover the whole load.
	Booked, Failed int
	Trips          int64
	CPU            time.Duration
	ServerCPU      time.Duration // Only a sum has it.

	Measured  int             // Entries that were acknowledged within the interval.
	Latencies []time.Duration // Of all calls that overlap the interval.
}

func (t *tally) record(measured interval, began, ended time.Time, err error) {
	if ended.After(measured.From) && began.Before(measured.To) {
		t.Latencies = append(t.Latencies, ended.Sub(began))
	}
	if err != nil {
		t.Failed++
		return
	}

	t.Booked++
	if ended.After(measured.From) && ended.Before(measured.To) {
		t.Measured++
	}
}

func sumOf(tallies []tally) (sum tally) {
	for _, t := range tallies {
		sum.Warming += t.Warming
		sum.Booked += t.Booked
		sum.Failed += t.Failed
		sum.Trips += t.Trips
		sum.CPU += t.CPU
		sum.Measured += t.Measured
		sum.Latencies = append(sum.Latencies, t.Latencies...)
	}
	return sum
}

// check returns an error unless the calls explain so many new rows. A failed call may have booked its entry.
func (t tally) check(stored int) error {
	acknowledged := t.Warming + t.Booked
	if t.Booked == 0 || stored < acknowledged || stored > acknowledged+t.Failed {
		return fmt.Errorf("%d entries were acknowledged, %d failed, and %d were stored", acknowledged, t.Failed, stored)
	}
	return nil
}

// serverTime names the count that holds the server's CPU time per entry.
const serverTime = "server µs"

func (t tally) sample(measured time.Duration) load.Sample {
	s := load.Sample{
		PerSecond: float64(t.Measured) / measured.Seconds(),
		Errors:    t.Failed,
		Counts: map[string]float64{
			"client µs":   float64(t.CPU.Microseconds()) / float64(t.Booked),
			serverTime:    float64(t.ServerCPU.Microseconds()) / float64(t.Booked),
			"round trips": float64(t.Trips) / float64(t.Booked),
		},
	}

	sorted := slices.Sorted(slices.Values(t.Latencies))
	if len(sorted) > 0 {
		s.P50, s.P99 = sorted[len(sorted)/2], sorted[len(sorted)*99/100]
	}
	return s
}
