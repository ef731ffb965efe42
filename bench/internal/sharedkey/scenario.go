package sharedkey

import (
	"context"
	"slices"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/suite"
)

// The lengths of a round.
const (
	publishedAttempts = 1000
	quickAttempts     = 20
)

// scenario is a row of a published table.
type scenario struct {
	name       string
	workload   workload
	contenders []string
}

// scenarios are the rows of a section.
type scenarios []scenario

// named returns the workload of the row with this name, which must exist.
func (s scenarios) named(name string) workload {
	i := slices.IndexFunc(s, func(row scenario) bool { return row.name == name })
	return s[i].workload
}

func (s scenarios) suite(title string) suite.Suite {
	var workloads []suite.Workload
	for _, row := range s {
		workloads = append(workloads, suite.Workload{Name: row.name, Contenders: row.contenders})
	}
	return suite.Suite{Name: "memory", Title: title, Workloads: workloads, Start: s.startSession}
}

// startSession gives all contenders the same seeds: the first round of each has 1, the second 2, and so on.
func (s scenarios) startSession(_ context.Context, _ string, config suite.Config) (suite.Session, error) {
	seeds := map[[2]string]uint64{}

	measure := func(ctx context.Context, w suite.Workload, contender string) (load.Sample, error) {
		cell := [2]string{w.Name, contender}
		seeds[cell]++

		r := round{workload: s.named(w.Name), Contender: contender, Seed: seeds[cell], Attempts: publishedAttempts}
		if config.Quick {
			r.Attempts = quickAttempts
		}
		return runner.InChild(ctx, r)
	}
	return suite.Session{Round: measure, Close: func() error { return nil }}, nil
}
