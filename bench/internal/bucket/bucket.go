// Package bucket compares three ways to keep a ledger in an S3 bucket, in virtual time: an outbox on the store of
// backends/s3, a group commit by hand, and an outbox on a table with an object per row.
//
// All three send their requests through the real SDK to a fake bucket with S3's latencies.
package bucket

import (
	"context"
	"fmt"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/bench/internal/virtual"
)

// Section measures the contenders of every scene. Its program must call [ServeIfChild] first.
var Section = suite.Section{
	Name:    "bucket",
	Suites:  []suite.Suite{{Name: "memory", Title: "A bucket", Workloads: workloads(), Start: startSession}},
	Rounds:  3,
	Summary: summarize,
	Virtual: true,
}

var runner = virtual.Runner[round]{Variable: "GOFERRY_BENCH_BUCKET_ROUND", Run: round.run}

// ServeIfChild returns at once, unless the section has started this process. Then it prints the sample of a round, and exits.
func ServeIfChild() { runner.ServeIfChild() }

func workloads() []suite.Workload {
	var all []suite.Workload
	for _, s := range scenes {
		all = append(all, suite.Workload{Name: s.name, Contenders: s.contenders})
	}
	return all
}

// startSession gives all contenders the same seeds: the first round of each has 1, the second 2, and so on.
func startSession(_ context.Context, _ string, config suite.Config) (suite.Session, error) {
	seeds := map[[2]string]uint64{}

	measure := func(ctx context.Context, w suite.Workload, contender string) (load.Sample, error) {
		cell := [2]string{w.Name, contender}
		seeds[cell]++
		return runner.InChild(ctx, round{Scene: w.Name, Contender: contender, Seed: seeds[cell], Quick: config.Quick})
	}
	return suite.Session{Round: measure, Close: func() error { return nil }}, nil
}

func summarize(t *report.Tables, r suite.Result) {
	s := sceneNamed(r.Workload)

	for _, figure := range s.figures {
		row := t.Row("scene: figure", s.title+": "+figure)
		for _, contender := range r.Contenders {
			row.Set(contender, cell(r, contender, figure))
		}
	}
}

// cell returns the median of a figure. If calls have failed, a figure that leaves them out is followed by their share.
func cell(r suite.Result, contender, figure string) string {
	median := r.Count(contender, figure)
	failed := r.Count(contender, percentFailed).Median()

	switch {
	case median.Median() == 0:
		return "0"
	case figure == percentFailed:
		return fmt.Sprintf("%.1f", failed)
	case failed > 0:
		return fmt.Sprintf("%v (%.1f %%)", median, failed)
	}
	return median.String()
}
