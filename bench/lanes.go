package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/peer"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

// simulation is a workload on a simulated store.
type simulation struct {
	suite.Workload
	round func(ctx context.Context, w load.Window, contender int) (load.Sample, error)
}

func simulated(name string, measure time.Duration, summary func(*report.Tables, suite.Result), all ...simulation) suite.Section {
	s := suite.Suite{Name: "simulated", Title: "Simulated store"}
	for _, one := range all {
		s.Workloads = append(s.Workloads, one.Workload)
	}
	s.Start = func(_ context.Context, _ string, c suite.Config) (suite.Session, error) {
		return suite.Session{Close: func() error { return nil }, Round: func(ctx context.Context, w suite.Workload, contender string) (load.Sample, error) {
			one := all[slices.IndexFunc(all, func(one simulation) bool { return one.Name == w.Name })]
			return one.round(ctx, c.Window, slices.Index(one.Contenders, contender))
		}}, nil
	}
	// The queue of a hot key takes about a second to reach its length.
	window := load.Window{Warm: time.Second, Measure: measure}

	return suite.Section{Name: name, Page: report.Readme, Suites: []suite.Suite{s}, Rounds: 5, Window: window, Summary: summary}
}

var throughput = simulated("throughput", 400*time.Millisecond, summarizeThroughput,
	busy("even keys at no cost", 0, 256, false),
	busy("even keys at 1 ms", time.Millisecond, 256, false),
	busy("even keys at 5 ms", 5*time.Millisecond, 256, false),
	busy("hot keys at no cost", 0, 256, true),
	busy("hot keys at 1 ms", time.Millisecond, 256, true),
	busy("hot keys at 5 ms", 5*time.Millisecond, 256, true),
	busy("two callers at no cost", 0, 2, false))

// busy has callers that submit to 10,000 keys without a pause, and no limit on concurrent calls.
func busy(name string, cost time.Duration, callers int, hot bool) simulation {
	return simulation{among(name, peer.All), func(ctx context.Context, w load.Window, contender int) (load.Sample, error) {
		keys, r := keysOf("key", 10_000), rand.New(rand.NewPCG(1, 1))
		zipf := rand.NewZipf(r, 1.2, 1, uint64(len(keys)-1))
		draws := make([]string, 1<<17) // Drawn ahead, because a draw costs as much as a mutex.
		for i := range draws {
			if draws[i] = keys[r.IntN(len(keys))]; hot {
				draws[i] = keys[zipf.Uint64()]
			}
		}
		carrier := peer.All[contender].Open(sleeper(cost), 0)
		defer carrier.Close()
		const apart = 40503 // So that callers do not draw the same keys at the same time.
		key := func(caller, n int) string { return draws[(caller*apart+n)%len(draws)] }
		return load.Run(ctx, w, load.Group{Callers: callers, Request: submitting(carrier.Submit, key)})
	}}
}

// summarizeThroughput shows the highest throughput and the lowest p99 of the other batchers.
func summarizeThroughput(t *report.Tables, r suite.Result) {
	row := t.Row("entries/s", r.Workload)
	most, soonest := 0.0, math.Inf(1)
	for _, c := range r.Contenders {
		if c == peer.All[peer.Goferry].Name || c == peer.All[peer.Mutex].Name {
			row.Set(c, fmt.Sprintf("%v (%v)", r.Rate(c), r.P99(c)))
			continue
		}
		most, soonest = max(most, r.Rate(c).Median()), min(soonest, r.P99(c).Median())
		row.Set("best other batcher", fmt.Sprintf("%s (%s)", report.Number(most), report.Number(soonest)))
	}
}

var fairness = simulated("fairness", 400*time.Millisecond, func(t *report.Tables, r suite.Result) {
	for _, c := range r.Contenders {
		t.Row("p99 ms of quiet keys beside", r.Workload).Set(c, r.P99(c))
	}
}, besideHotKeys(16), besideHotKeys(40))

// besideHotKeys measures 50 quiet keys that share four concurrent calls with keys of 64 callers each.
func besideHotKeys(n int) simulation {
	return simulation{among(fmt.Sprint(n, " hot keys"), peer.All[:peer.Mutex]), func(ctx context.Context, w load.Window, contender int) (load.Sample, error) {
		carrier := peer.All[contender].Open(sleeper(time.Millisecond), 4)
		defer carrier.Close()
		on := func(keys []string) load.Request {
			return submitting(carrier.Submit, func(caller, _ int) string { return keys[caller%len(keys)] })
		}
		hot := load.Start(ctx, load.Group{Callers: 64 * n, Request: on(keysOf("hot", n))})
		quiet := load.Start(ctx, load.Group{Callers: 50, Request: on(keysOf("quiet", 50)), Think: 50 * time.Millisecond})
		hot.Wait(w.Warm)
		hot.Record()
		quiet.Record()
		hot.Wait(w.Measure)
		s, errQuiet := quiet.Stop()
		others, errHot := hot.Stop()
		s.Counts = map[string]float64{"hot entries/s": others.PerSecond}
		return s, errors.Join(errQuiet, errHot)
	}}
}

func among(name string, peers []peer.Peer) suite.Workload {
	w := suite.Workload{Name: name}
	for _, p := range peers {
		w.Contenders = append(w.Contenders, p.Name)
	}
	return w
}

func keysOf(prefix string, n int) []string {
	keys := make([]string, n)
	for i := range keys {
		keys[i] = fmt.Sprint(prefix, "-", i)
	}
	return keys
}

// sleeper returns a store whose calls take cost, whatever the size of the batch.
func sleeper(cost time.Duration) peer.Call {
	return func(_ context.Context, _ string, batch []peer.Entry) ([]peer.Entry, error) {
		time.Sleep(cost)
		for i := range batch {
			batch[i] = batch[i].Answer()
		}
		return batch, nil
	}
}

// submitting returns requests that fail unless each gets the answer to its own entry.
func submitting(submit func(context.Context, peer.Entry) (peer.Entry, error), key func(caller, n int) string) load.Request {
	return func(ctx context.Context, caller, n int) error {
		input := peer.Entry{Key: key(caller, n), Caller: caller, N: n}
		out, err := submit(ctx, input)
		if err == nil && out != input.Answer() {
			return fmt.Errorf("got %+v as the answer to %+v", out, input)
		}
		return err
	}
}
