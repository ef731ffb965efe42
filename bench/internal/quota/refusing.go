package quota

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

var (
	thousandKeys   = workload{Name: "1 process on 1000 keys", Processes: 1, Keys: 1000}
	sharedThousand = workload{Name: "3 processes on 1000 keys", Processes: 3, Keys: 1000}
	job            = workload{Name: "A job of 1000 inputs", Processes: 1, Keys: 500, Arrivals: allAtOnce}
	afterSpike     = workload{Name: "30 s after a spike", Processes: 1, Keys: 10_000, Arrivals: withSpike}

	// refusingWorkloads run on a token bucket.
	refusingWorkloads = []workload{twentyKeys, thousandKeys, sharedKeys, sharedThousand, job, afterSpike}

	inFixedWindows  = workload{Name: "20 keys in fixed windows", Processes: 1, Keys: 20, Server: fixedWindowServer}
	inSlidingWindow = workload{Name: "20 keys in a sliding window", Processes: 1, Keys: 20, Server: slidingWindowServer}
	rowByRow        = workload{Name: "20 keys with a request per row", Processes: 1, Keys: 20, Server: perRowServer}
)

// Refusing compares outboxes with a loop on a store that answers 429. Its program must call [ServeIfChild] first.
var Refusing = suite.Section{
	Name:    "quota-refusing",
	Page:    report.Readme,
	Suites:  refusingSuites([]string{"outbox", "outbox" + withLimiter, "outbox" + withRetry, "Atomic", "Atomic" + withRetry, "loop"}, inFixedWindows, rowByRow),
	Rounds:  5,
	Summary: summarizeRefusing,
	Virtual: true,
}

// Pipelines compares throttle.Retry with a tuned limiter for each pipeline, on the store of [Refusing].
var Pipelines = suite.Section{
	Name:    "quota-pipelines",
	Suites:  refusingSuites(withEachRemedy("outbox", "Atomic", "Rows", "fold"), inFixedWindows, inSlidingWindow),
	Rounds:  5,
	Summary: summarizePipelines,
	Page:    report.Readme,
	Virtual: true,
}

func withEachRemedy(pipelines ...string) []string {
	var names []string
	for _, pipeline := range pipelines {
		names = append(names, pipeline, pipeline+withLimiter, pipeline+withRetry)
	}
	return names
}

func refusingSuites(contenders []string, further ...workload) []suite.Suite {
	return virtualSuites("A store that refuses", slices.Concat(refusingWorkloads, further), contenders, refusingRound)
}

// virtualSuites returns the only suite of a section, in which each workload has the same contenders.
func virtualSuites(title string, workloads []workload, contenders []string, newRound func(workload, string, uint64) round) []suite.Suite {
	var all []suite.Workload
	for _, w := range workloads {
		all = append(all, suite.Workload{Name: w.Name, Contenders: contenders})
	}

	start := func(_ context.Context, _ string, config suite.Config) (suite.Session, error) {
		return newSession(workloads, newRound, config), nil
	}
	return []suite.Suite{{Name: "memory", Title: title, Workloads: all, Start: start}}
}

func refusingRound(w workload, contender string, seed uint64) round {
	return round{
		Workload: w, Contender: contender, Seed: seed, Lasts: time.Minute,
		Quota: requestsPerSecond, Latency: 10 * time.Millisecond, Refusing: true,
	}
}

// summarizeRefusing has a row for each contender. The workloads would make one table too wide.
func summarizeRefusing(t *report.Tables, r suite.Result) {
	table := "inputs/s of 60 callers"
	if slices.Contains([]string{job.Name, afterSpike.Name, inFixedWindows.Name, rowByRow.Name}, r.Workload) {
		table = "inputs/s"
	}

	for _, c := range r.Contenders {
		t.Row(table, c).Set(r.Workload, rateCell(r, c))
	}
}

func summarizePipelines(t *report.Tables, r suite.Result) {
	for _, c := range r.Contenders {
		pipeline, remedy, hasRemedy := strings.Cut(c, "+")
		if !hasRemedy {
			remedy = "no remedy"
		}

		table := pipeline
		if pipeline != "outbox" && pipeline != "Atomic" { // [Refusing] publishes the rates of those two.
			table = "inputs/s of " + pipeline
			t.Row(table, r.Workload).Set(remedy, rateCell(r, c))
		}

		tuned := pipeline + withLimiter
		if c == pipeline+withRetry && r.Samples[tuned] != nil {
			row := t.Row(table, r.Workload)
			row.Set("Retry/limiter", r.RatioTo(c, tuned).WithRange())
			row.Set(refusedPerServed, fmt.Sprintf("%.1f", r.Count(c, refusedPerServed).Median()))
		}
	}
}

func rateCell(r suite.Result, contender string) string {
	return fmt.Sprintf("%.1f", r.Rate(contender).Median()) + failedCalls(r, contender)
}
