// Package sharedkey checks the manual's advice for several processes on one busy key, in virtual time. It compares a fold
// and an outbox that follow the advice with their defaults, and with a batcher by hand.
package sharedkey

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/bench/internal/virtual"
)

const (
	// inputsPerAttempt is the rate of each process, at which it nearly always has a batch to send.
	inputsPerAttempt = 2

	// The lengths of a round.
	publishedAttempts = 1000
	quickAttempts     = 20
)

// Section measures every contender on every workload. Its program must call [ServeIfChild] first.
var Section = suite.Section{
	Name:    "shared-key",
	Suites:  []suite.Suite{{Name: "memory", Title: "One busy key", Workloads: suiteWorkloads(), Start: startSession}},
	Rounds:  5,
	Summary: summarize,
	Page:    report.Readme,
	Virtual: true,
}

var runner = virtual.Runner[round]{Variable: "GOFERRY_BENCH_SHARED_KEY_ROUND", Run: round.run}

// ServeIfChild returns at once, unless [Section] has started this process. Then it prints the sample of a round, and exits.
func ServeIfChild() { runner.ServeIfChild() }

// published returns the rows of the table.
func published() []workload {
	var all []workload
	for _, pipeline := range []string{aFold, anOutbox} {
		for _, attempt := range []time.Duration{10 * time.Millisecond, 200 * time.Millisecond, 2 * time.Second} {
			for _, processes := range []int{1, 3, 8} {
				all = append(all, workload{Pipeline: pipeline, Attempt: attempt, Processes: processes, Rate: inputsPerAttempt})
			}
		}
	}
	return all
}

func (w workload) name() string {
	return fmt.Sprintf("%s / %v / %d", w.Pipeline, w.Attempt, w.Processes)
}

// publishedAs returns the workload with this name, which must exist.
func publishedAs(name string) workload {
	all := published()
	return all[slices.IndexFunc(all, func(w workload) bool { return w.name() == name })]
}

func suiteWorkloads() []suite.Workload {
	var all []suite.Workload
	for _, w := range published() {
		all = append(all, suite.Workload{Name: w.name(), Contenders: []string{byHand, withDefaults, withAdvice}})
	}
	return all
}

// startSession gives all contenders the same seeds: the first round of each has 1, the second 2, and so on.
func startSession(_ context.Context, _ string, config suite.Config) (suite.Session, error) {
	seeds := map[[2]string]uint64{}

	measure := func(ctx context.Context, w suite.Workload, contender string) (load.Sample, error) {
		cell := [2]string{w.Name, contender}
		seeds[cell]++

		r := round{workload: publishedAs(w.Name), Contender: contender, Seed: seeds[cell], Attempts: publishedAttempts}
		if config.Quick {
			r.Attempts = quickAttempts
		}
		return runner.InChild(ctx, r)
	}
	return suite.Session{Round: measure, Close: func() error { return nil }}, nil
}

func summarize(t *report.Tables, r suite.Result) {
	w := publishedAs(r.Workload)

	row := t.Row("pipeline / attempt / processes", r.Workload)
	row.Set("deadline", advise(w.Attempt, w.Processes).deadline.Seconds())
	for _, c := range r.Contenders {
		median := r.P50(c).Median()
		longest := slices.Max(r.Count(c, longestWait))
		row.Set(c, fmt.Sprintf("%s (%s, %s)", failedShare(r, c), inSeconds(median), inSeconds(longest)))
	}
}

// failedShare returns the share of the calls of all rounds that have failed. It is "0 %" only if none has.
func failedShare(r suite.Result, contender string) string {
	var calls float64
	for _, n := range r.Count(contender, allCalls) {
		calls += n
	}
	return twoDigits(100*float64(r.Errors(contender))/calls) + " %"
}

func inSeconds(millis float64) string { return twoDigits(millis / 1000) }

// twoDigits rounds f to two significant digits, and prints it without an exponent.
func twoDigits(f float64) string {
	rounded, _ := strconv.ParseFloat(strconv.FormatFloat(f, 'e', 1, 64), 64) // It parses what strconv has printed.
	return strconv.FormatFloat(rounded, 'f', -1, 64)
}
