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

const fairnessText = `Four concurrent store calls of 1 ms. Each hot key has 64 busy callers, whose throughput is shown. Each of 50 cold keys has one caller that waits
50 ms between entries; "served" is their throughput relative to no queueing.
`

const (
	permits    = 4
	hotCallers = 64
	coldKeys   = 50
)

func fairness(r *results, s scale) error {
	fmt.Fprint(r.show, fairnessText, "\n")
	batching := peer.All[:peer.Mutex]
	var rows, summary [][]string
	for _, keys := range []int{16, 40} {
		name := fmt.Sprintf("%d hot keys", keys)
		got, err := load.Turns(s.rounds, len(batching), func(i int) ([]load.Sample, error) { return mixed(batching[i], keys, s) })
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		hot, cold := load.OfGroup(got, 0), load.OfGroup(got, 1)
		r.figures[name+": cold p99 to the best batching peer"] = toBest(cold, p99, math.Max)
		r.figures[name+": share of the cold load that is served"] = load.Median(cold[peer.Goferry], served)
		r.figures[name+": hot entries/s to first come, first served"] = load.Ratio(hot[peer.Goferry], hot[peer.Actor], perSecond)
		r.figures[name+": hot entries/s to bundler"] = load.Ratio(hot[peer.Goferry], hot[peer.Bundler], perSecond)
		brief := []string{name}
		for i, p := range batching {
			brief = append(brief, seconds(load.Median(cold[i], p99)))
			rows = append(rows, slices.Concat([]string{name, p.Name}, rate(hot[i]), []string{
				seconds(load.Median(cold[i], p50)), seconds(load.Median(cold[i], p99)), fmt.Sprintf("%.0f %%", 100*load.Median(cold[i], served)),
			}))
		}
		summary = append(summary, brief)
	}
	header := []string{"p99 of quiet keys beside"}
	for _, p := range batching {
		header = append(header, p.Name)
	}
	r.summary = report.Table(header, summary)
	fmt.Fprintln(r.show, report.Table(slices.Concat([]string{"", ""}, rates, []string{"cold p50", "cold p99", "served"}), rows))
	return nil
}

// mixed measures one round, and returns what hot and cold keys got.
func mixed(p peer.Peer, hot int, s scale) ([]load.Sample, error) {
	store := &load.Store{Cost: time.Millisecond}
	carrier := p.Open(store.Call, permits)
	defer carrier.Close()
	keys := load.Keys(hot + coldKeys)
	return load.Run(&store.Meter, carrier.Submit, s.window,
		load.Group{Callers: hot * s.some(hotCallers), Key: load.One(keys[:hot])},
		load.Group{Callers: coldKeys, Key: load.One(keys[hot:]), Think: 50 * time.Millisecond})
}

// served returns the share of the load that cold keys offer: one entry per pause and call.
func served(cold load.Sample) float64 {
	return cold.PerSecond * (cold.Think + cold.CallP50).Seconds() / coldKeys
}
