package sharedkey

import (
	"fmt"
	"time"

	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

const (
	slowRequest     = 50 * time.Millisecond // The mean.
	poolSize        = 64
	inputsPerSecond = 100 // Of the independent callers.

	// longWork lets a worker spend as much time between its calls, on average, as a fold's attempt takes.
	longWork = 4 * slowRequest
)

// SlowStore measures one process with and without GatherBelow. Its program must call [ServeIfChild] first.
var SlowStore = suite.Section{
	Name:    "slow-store",
	Page:    report.Readme,
	Suites:  []suite.Suite{slowLoads.suite("A slow store")},
	Rounds:  5,
	Summary: summarizeSlowStore,
	Virtual: true,
}

var slowLoads = scenarios{
	onSlowStore(aFold, "pool", pool(briefWork)),
	onSlowStore(aGuessingFold, "pool", pool(briefWork)),
	onSlowStore(aWholeRecord, "pool", pool(briefWork)),
	onSlowStore(anOutbox, "pool", pool(briefWork)),
	onSlowStore(anAtomicOutbox, "pool", pool(briefWork)),
	onSlowStore(aFold, "pool with other work", pool(longWork)),
	onSlowStore(aFold, "independent", independent),
	onSlowStore(aGuessingFold, "independent", independent),
	onSlowStore(aWholeRecord, "independent", independent),
	onSlowStore(anOutbox, "independent", independent),
}

func onSlowStore(pipeline, callers string, addCallers func(*workload)) scenario {
	w := workload{Pipeline: pipeline, Attempt: time.Duration(pipelines[pipeline].requests) * slowRequest, Processes: 1}
	addCallers(&w)

	return scenario{pipeline + " / " + callers, w, []string{byHand, byHandWithPause, withoutGathering, withGathering}}
}

func pool(work time.Duration) func(*workload) {
	return func(w *workload) {
		w.Callers = poolSize
		w.Work = work
	}
}

func independent(w *workload) { w.Rate = inputsPerSecond * w.Attempt.Seconds() }

// limit returns the inputs per second that the callers would get if each call took only one attempt.
func (w workload) limit() float64 {
	cycle := w.batchTime() + w.Work/2
	return float64(w.Callers)/cycle.Seconds() + w.Rate/w.batchTime().Seconds()
}

func summarizeSlowStore(t *report.Tables, r suite.Result) {
	w := slowLoads.named(r.Workload)

	row := t.Row("inputs/s", r.Workload)
	row.Set("limit", fmt.Sprintf("%.0f (%d)", w.limit(), w.Attempt.Milliseconds()))
	for _, c := range r.Contenders {
		cell := fmt.Sprintf("%.0f (%.0f)", r.Rate(c).Median(), r.P50(c).Median())
		if r.Errors(c) > 0 {
			cell += ", " + failedShare(r, c) + " fail"
		}
		row.Set(c, cell)
	}
}
