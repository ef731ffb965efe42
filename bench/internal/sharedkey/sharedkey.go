// Package sharedkey checks the manual's advice for one busy key of a slow store, in virtual time. It compares pipelines that
// follow the advice with other settings, and with a batcher by hand.
//
// The advice is the function in advice.go, which the manual shows and users copy.
//
// [Section] has several processes that share the key. [SlowStore] has one, and shows who gains from GatherBelow.
package sharedkey

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/bench/internal/virtual"
)

const (
	// inputsPerAttempt is the rate of each process, at which it nearly always has a batch to send.
	inputsPerAttempt = 2

	// The loads with a pool of workers in each process.
	poolAttempt           = 200 * time.Millisecond
	workersPerProcess     = 16
	quietInputsPerAttempt = 0.2

	slowView = 4 * time.Second
)

var sharedLoads scenarios = slices.Concat(independentLoads(), poolLoads(), viewLoads())

// Section measures every contender on every workload. Its program must call [ServeIfChild] first.
var Section = suite.Section{
	Name:    "shared-key",
	Suites:  []suite.Suite{sharedLoads.suite("One busy key")},
	Rounds:  5,
	Summary: summarize,
	Page:    report.Readme,
	Virtual: true,
}

var runner = virtual.Runner[round]{Variable: "GOFERRY_BENCH_SHARED_KEY_ROUND", Run: round.run}

// ServeIfChild returns at once, unless a section has started this process. Then it prints the sample of a round, and exits.
func ServeIfChild() { runner.ServeIfChild() }

// independentLoads returns the rows of the first table.
func independentLoads() []scenario {
	var all []scenario
	for _, pipeline := range []string{aFold, anOutbox} {
		for _, attempt := range []time.Duration{10 * time.Millisecond, 200 * time.Millisecond, 2 * time.Second} {
			for _, processes := range []int{1, 3, 8} {
				w := workload{Pipeline: pipeline, Attempt: attempt, Processes: processes, Rate: inputsPerAttempt}
				all = append(all, scenario{w.name(), w, []string{byHand, withDefaults, withAdvice}})
			}
		}
	}
	return all
}

// poolLoads returns the rows of the second table.
func poolLoads() []scenario {
	var all []scenario
	add := func(w workload, pools string) {
		all = append(all, scenario{w.Pipeline + " / " + pools, w, []string{byHandWithPause, withAdvice, withPoolAdvice}})
	}

	for _, pipeline := range []string{aFold, anOutbox} {
		for _, processes := range []int{2, 3, 8} {
			add(poolsOf(pipeline, processes), fmt.Sprint(processes, " pools"))
		}

		withQuiet := poolsOf(pipeline, 4)
		withQuiet.QuietRate = quietInputsPerAttempt
		add(withQuiet, "3 pools + 1 quiet")

		withFar := poolsOf(pipeline, 3)
		withFar.OthersFaster = 2
		add(withFar, "2 pools + 1 far")
	}

	// Its requests take as long as those of the other outboxes, and it makes three in place of five.
	atomic := poolsOf(anAtomicOutbox, 3)
	atomic.Attempt = poolAttempt * 3 / 5
	add(atomic, "3 pools")

	return all
}

// poolsOf returns a workload with a pool of workers in each process.
func poolsOf(pipeline string, processes int) workload {
	return workload{Pipeline: pipeline, Attempt: poolAttempt, Processes: processes, Callers: workersPerProcess, Work: briefWork}
}

// viewLoads returns the rows of the third table.
func viewLoads() []scenario {
	contenders := []string{viewIgnored, viewInAttempt, withAdvice, withStallAfter}

	var all []scenario
	for _, pipeline := range []string{aSecondObject, anAtomicView} {
		for _, attempt := range []time.Duration{200 * time.Millisecond, 2 * time.Second} {
			for _, processes := range []int{1, 3, 8} {
				w := workload{Pipeline: pipeline, Attempt: attempt, View: slowView, Processes: processes, Rate: inputsPerAttempt}
				all = append(all, scenario{w.name(), w, contenders})
			}
		}
	}
	return all
}

func (w workload) name() string {
	return fmt.Sprintf("%s / %v / %d", w.Pipeline, w.Attempt, w.Processes)
}

func summarize(t *report.Tables, r suite.Result) {
	w := sharedLoads.named(r.Workload)

	switch {
	case w.View > 0:
		summarizeViews(t, r)
	case w.Callers > 0:
		summarizePools(t, r)
	default:
		summarizeIndependent(t, r, w)
	}
}

func summarizeIndependent(t *report.Tables, r suite.Result, w workload) {
	row := t.Row("pipeline / attempt / processes", r.Workload)
	row.Set("deadline", w.advised().deadline.Seconds())
	for _, c := range r.Contenders {
		median := r.P50(c).Median()
		longest := slices.Max(r.Count(c, longestWait))
		row.Set(c, fmt.Sprintf("%s (%s, %s)", failedShare(r, c), inSeconds(median), inSeconds(longest)))
	}
}

func summarizePools(t *report.Tables, r suite.Result) {
	row := t.Row("inputs/s", r.Workload)
	for _, c := range r.Contenders {
		longest := slices.Max(r.Count(c, longestWait))
		requests := r.Count(c, requestsPerInput).Median()
		row.Set(c, fmt.Sprintf("%.0f (%s, %s, %s)", r.Rate(c).Median(), failedShare(r, c), inSeconds(longest), twoDigits(requests)))
	}
}

func summarizeViews(t *report.Tables, r suite.Result) {
	row := t.Row("view / attempt / processes", r.Workload)
	for _, c := range r.Contenders {
		median := r.P50(c).Median()
		longest := slices.Max(r.Count(c, longestWait))
		lag := slices.Max(r.Count(c, longestLag))
		row.Set(c, fmt.Sprintf("%s (%s, %s, %s)", failedShare(r, c), inSeconds(median), inSeconds(longest), inSeconds(lag)))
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
