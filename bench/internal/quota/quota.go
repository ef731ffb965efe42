// Package quota counts the requests that each design spends on a store with a quota, in virtual time.
// It also measures what each design achieves if the store refuses the requests beyond that quota.
package quota

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

const (
	requestsPerSecond = 60
	latency           = 5 * time.Millisecond

	// lasts is the virtual length of a round. It outlasts the minute for which a sweeper remembers a busy store.
	lasts        = 2 * time.Minute
	quicklyLasts = 5 * time.Second
)

var (
	hotKey      = workload{Name: "1 process on 1 key", Processes: 1, Keys: 1}
	twentyKeys  = workload{Name: "1 process on 20 keys", Processes: 1, Keys: 20}
	routedKeys  = workload{Name: "3 processes on 20 routed keys", Processes: 3, Keys: 20, Routed: true}
	sharedKey   = workload{Name: "3 processes on 1 key", Processes: 3, Keys: 1}
	sharedKeys  = workload{Name: "3 processes on 20 keys", Processes: 3, Keys: 20}
	withAdvised = workload{Name: "The same with 2 slots", Processes: 3, Keys: 20, Advised: true}

	workloads = []workload{hotKey, twentyKeys, routedKeys, sharedKey, sharedKeys, withAdvised}
)

// Section measures every contender on every workload. Its program must call [ServeIfChild] first.
var Section = suite.Section{
	Name:    "quota",
	Suites:  []suite.Suite{{Name: "memory", Title: "A store with a quota", Workloads: suiteWorkloads(), Start: startSession}},
	Rounds:  9,
	Summary: summarize,
	Page:    report.Readme,
	Virtual: true,
}

func suiteWorkloads() []suite.Workload {
	var all []suite.Workload
	for _, w := range workloads {
		var names []string
		for _, c := range contenders {
			if c.hasLanes || !w.Advised {
				names = append(names, c.name)
			}
		}
		all = append(all, suite.Workload{Name: w.Name, Contenders: names})
	}
	return all
}

func startSession(_ context.Context, _ string, config suite.Config) (suite.Session, error) {
	return newSession(workloads, publishedRound, config), nil
}

// newSession gives all contenders the same seeds: the first round of each has 1, the second 2, and so on.
func newSession(workloads []workload, newRound func(w workload, contender string, seed uint64) round, config suite.Config) suite.Session {
	seeds := map[[2]string]uint64{}

	measure := func(ctx context.Context, w suite.Workload, contender string) (load.Sample, error) {
		cell := [2]string{w.Name, contender}
		seeds[cell]++

		i := slices.IndexFunc(workloads, func(known workload) bool { return known.Name == w.Name })
		r := newRound(workloads[i], contender, seeds[cell])
		if config.Quick {
			r.Lasts = quicklyLasts
		}
		return runner.InChild(ctx, r)
	}
	return suite.Session{Round: measure, Close: func() error { return nil }}
}

func publishedRound(w workload, contender string, seed uint64) round {
	return round{Workload: w, Contender: contender, Seed: seed, Lasts: lasts, Quota: requestsPerSecond, Latency: latency}
}

func summarize(t *report.Tables, r suite.Result) {
	for _, c := range r.Contenders {
		t.Row("requests per input", r.Workload).Set(c, r.Count(c, perInput).String()+failedCalls(r, c))
	}
}

// failedCalls returns the end of a cell: the share of the calls that have failed, unless it rounds to zero.
func failedCalls(r suite.Result, contender string) string {
	failed := r.Count(contender, percentFailed).Median()
	if failed <= 0.5 {
		return ""
	}
	return fmt.Sprintf(" (%.0f%%)", failed)
}
