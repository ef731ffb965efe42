package main

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/peer"
	"github.com/goferry/goferry/bench/internal/report"
)

// workload has callers who each submit an entry, wait for the result, and submit the next.
type workload struct {
	cost    time.Duration // Of a call of the store.
	hot     bool
	callers int
}

// costs are the latencies of the store.
var costs = []time.Duration{0, 100 * time.Microsecond, time.Millisecond, 5 * time.Millisecond}

// workloads returns those with even keys, those with hot keys, and two callers.
func workloads() (all []workload) {
	for _, hot := range []bool{false, true} {
		for _, cost := range costs {
			all = append(all, workload{cost, hot, 256})
		}
	}
	return append(all, workload{callers: 2})
}

func (w workload) String() string {
	keys := "even keys"
	if w.hot {
		keys = "hot keys"
	}
	if w.callers == 2 {
		keys = "two callers"
	}
	if w.cost == 0 {
		return "no cost, " + keys
	}
	return fmt.Sprintf("%v, %s", w.cost, keys)
}

func perSecond(s load.Sample) float64   { return s.PerSecond }
func p50(s load.Sample) float64         { return s.P50.Seconds() }
func p99(s load.Sample) float64         { return s.P99.Seconds() }
func allocations(s load.Sample) float64 { return s.Allocs }

// rates are the columns that stand in every table of rates. A sleep takes longer than it is asked
// to, and the longer the idler the machine is, so the time of the store's calls is among them.
var rates = []string{"entries/s", "p50", "p99", "CPU/entry", "call p50", "call p99", "batch"}

func rate(all []load.Sample) []string {
	row := []string{report.Number(load.Median(all, perSecond))}
	for _, of := range []func(load.Sample) time.Duration{
		func(s load.Sample) time.Duration { return s.P50 },
		func(s load.Sample) time.Duration { return s.P99 },
		func(s load.Sample) time.Duration { return s.CPU },
		func(s load.Sample) time.Duration { return s.CallP50 },
		func(s load.Sample) time.Duration { return s.CallP99 },
	} {
		row = append(row, report.Duration(load.Median(all, of)))
	}
	return append(row, report.Number(load.Median(all, func(s load.Sample) float64 { return s.Batch })))
}

// toBest returns the ratio of goferry to the best of the peers that batch: the lowest one, or the
// highest if worst is math.Max.
func toBest(got [][]load.Sample, of func(load.Sample) float64, worst func(a, b float64) float64) float64 {
	ratio := load.Ratio(got[peer.Goferry], got[peer.Batcher], of)
	for _, theirs := range got[peer.Batcher+1 : peer.Mutex] {
		ratio = worst(ratio, load.Ratio(got[peer.Goferry], theirs, of))
	}
	return ratio
}

// gain returns the throughput and p99 of a mutex per key, the best of the peers that batch, and goferry.
func gain(got [][]load.Sample) (row []string) {
	for _, contenders := range [][][]load.Sample{{got[peer.Mutex]}, got[peer.Batcher:peer.Mutex], {got[peer.Goferry]}} {
		most, soonest := 0.0, math.Inf(1)
		for _, samples := range contenders {
			most, soonest = max(most, load.Median(samples, perSecond)), min(soonest, load.Median(samples, p99))
		}
		row = append(row, fmt.Sprintf("%s (%s)", report.Number(most), seconds(soonest)))
	}
	return row
}

func throughput(r *results, s scale) error {
	var table, details [][]string
	for _, w := range workloads() {
		contenders := peer.All
		if !w.hot && w.cost < time.Millisecond { // Where the lock matters.
			contenders = append(slices.Clip(contenders), peer.Spread)
		}
		keys := load.Keys(s.some(10_000))
		draws := load.Uniform(keys)
		if w.hot {
			draws = load.Zipf(keys)
		}
		got, err := load.Turns(s.rounds, len(contenders), func(i int) (load.Sample, error) { return w.run(contenders[i], draws, s) })
		if err != nil {
			return fmt.Errorf("%v: %w", w, err)
		}
		r.figures[w.String()+": entries/s to the best batching peer"] = toBest(got, perSecond, math.Min)
		r.figures[w.String()+": p50 to the best batching peer"] = toBest(got, p50, math.Max)
		r.figures[w.String()+": allocations per entry"] = load.Median(got[peer.Goferry], allocations)
		table = append(table, append([]string{w.String()}, gain(got)...))
		for i, c := range contenders {
			row := append([]string{w.String(), c.Name}, rate(got[i])...)
			details = append(details, append(row, report.Number(load.Median(got[i], allocations))))
		}
	}
	r.summary = report.Table([]string{"store latency, keys", "mutex per key", "best batcher", "goferry"}, table)
	fmt.Fprint(r.show, throughputText, "\n")
	fmt.Fprintln(r.show, report.Table(slices.Concat([]string{"", ""}, rates, []string{"allocs/entry"}), details))
	return nil
}

const throughputText = `CPU time below includes callers and store. "Call" is the measured store latency: a 100 µs sleep takes ten times as long on idle cores, so compare
only rows where it is similar. Concurrency is unlimited. "16 goferries" shards the keys over independent ferries.
`

// run measures one round.
func (w workload) run(by peer.Peer, draws load.Draws, s scale) (load.Sample, error) {
	store := &load.Store{Cost: w.cost}
	carrier := by.Open(store.Call, 0)
	defer carrier.Close()
	if w.cost == 0 {
		s.window.Warm /= 5 // Queues are as long as they get at once.
	}
	got, err := load.Run(&store.Meter, carrier.Submit, s.window, load.Group{Callers: s.some(w.callers), Key: draws.At})
	return got[0], err
}

func seconds(f float64) string { return report.Duration(time.Duration(f * float64(time.Second))) }
