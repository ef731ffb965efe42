package sharedkey

import (
	"fmt"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/schedule"
)

const fastAttempt = 200 * time.Millisecond

// withSlowView returns a workload of independent callers.
func withSlowView(pipeline string, attempt time.Duration, processes int) workload {
	return workload{Pipeline: pipeline, Attempt: attempt, View: slowView, Processes: processes, Rate: inputsPerAttempt}
}

func TestTheAdviceFailsNoCallWhileTheViewIsOutOfOrder(t *testing.T) {
	t.Parallel()
	skipIfShort(t)

	for _, s := range viewLoads() {
		for _, fault := range []string{viewFails, viewHangs} {
			t.Run(s.name+"/"+fault, func(t *testing.T) {
				t.Parallel()
				r := advised(s.workload, 300)
				r.ViewFault = fault
				got := runner.InBubble(t, r)

				assert.Equal(t, got.Errors, 0)
				checkShare(t, "the answers without the view", got.Counts[notInView]/got.Counts[allCalls], 0.1, 0.5)
			})
		}
	}
}

// BatchTimeout is 30 s on a fast store, and so far more than ten cycles.
func TestTheAdviceFailsNoCallWhileAFastViewHangs(t *testing.T) {
	t.Parallel()
	w := workload{Pipeline: aSecondObject, Attempt: fastAttempt, View: 2 * fastAttempt, Processes: 3, Rate: inputsPerAttempt}
	w.ViewFault = viewHangs

	assert.Equal(t, percentFailed(t, advised(w, 600)), 0)
}

// Each case fails no call with the advice, and some if one of its settings is taken back.
func TestCallsFailWithoutASetting(t *testing.T) {
	t.Parallel()
	skipIfShort(t)

	hanging := withSlowView(aSecondObject, slowAttempt, 3)
	hanging.ViewFault = viewHangs

	busyAndHanging := hanging
	busyAndHanging.Rate = 60

	busyWithView := withSlowView(aSecondObject, slowAttempt, 1)
	busyWithView.Rate = 350

	busy := func(pipeline string, processes int, rate float64) workload {
		return workload{Pipeline: pipeline, Attempt: slowAttempt, Processes: processes, Rate: rate}
	}
	longRows := busy(anOutbox, 1, 400)
	longRows.Padding = 950

	tests := []struct {
		setting  string
		workload workload
		attempts int
		takeBack func(*settings)
	}{
		{"the view in the deadline", withSlowView(aSecondObject, fastAttempt, 3), 50, func(s *settings) { s.deadline = 30 * fastAttempt }},
		{"a deadline beyond BatchTimeout", hanging, 150, func(s *settings) { s.deadline = s.lanes.BatchTimeout }},
		{"MaxBatch for a slow view", busyWithView, 150, func(s *settings) { s.lanes.MaxBatch = 0 }},
		{"MaxBatch for a hanging view", busyAndHanging, 200, func(s *settings) { s.lanes.MaxBatch = 0 }},
		{"MaxQueued", busy(aFold, 1, 5000), 8, func(s *settings) { s.lanes.MaxQueued = 0 }},
		{"MaxRequest", busy(anOutbox, 3, 70), 150, func(s *settings) { s.outbox.MaxRequest = 0 }},
		{"MaxRows", busy(anOutbox, 1, 1500), 15, func(s *settings) { s.outbox.MaxRows = 0 }},
		{"MaxBytes", longRows, 20, func(s *settings) { s.outbox.MaxBytes = 0 }},
	}
	for _, tt := range tests {
		t.Run(tt.setting, func(t *testing.T) {
			t.Parallel()
			r := advised(tt.workload, tt.attempts)
			assert.Equal(t, percentFailed(t, r), 0)

			r.deviate = tt.takeBack
			if percentFailed(t, r) == 0 {
				t.Error("no call has failed without the setting, so the advice may not need it")
			}
		})
	}
}

// The default BatchTimeout is less than two of these attempts.
func TestCallsFailWithTheDefaultTimeout(t *testing.T) {
	t.Parallel()
	r := advised(workload{Pipeline: aFold, Attempt: 20 * time.Second, Processes: 1, Rate: inputsPerAttempt}, 100)
	assert.Equal(t, percentFailed(t, r), 0)

	r.deviate = func(s *settings) { s.lanes.BatchTimeout = 0 }
	if percentFailed(t, r) == 0 {
		t.Error("no call has failed without the setting, so the advice may not need it")
	}
}

func TestCallersWaitForTheRetriesOfAFailingView(t *testing.T) {
	t.Parallel()
	r := advised(withSlowView(aSecondObject, slowAttempt, 3), 150)
	r.ViewFault = viewFails
	withOneRetry := runner.InBubble(t, r)

	r.deviate = func(s *settings) { s.viewRetry = schedule.Schedule{} }
	withManyRetries := runner.InBubble(t, r)

	checkShare(t, "the ratio of the p99 waits", float64(withOneRetry.P99)/float64(withManyRetries.P99), 0, 0.4)
}

func TestAViewInLingerOnlyDelaysCallers(t *testing.T) {
	t.Parallel()
	for _, pipeline := range []string{aSecondObject, anAtomicView} {
		r := advised(withSlowView(pipeline, fastAttempt, 8), 150)
		withoutView := runner.InBubble(t, r)

		r.deviate = func(s *settings) { s.lanes.Linger = 8 * r.batchTime() }
		withView := runner.InBubble(t, r)

		checkShare(t, pipeline+": the ratio of the waits", float64(withoutView.P50)/float64(withView.P50), 0, 0.6)
	}
}

func TestAPoolGathersBehindASlowView(t *testing.T) {
	t.Parallel()
	for _, attempt := range []time.Duration{fastAttempt, slowAttempt} {
		w := workload{Pipeline: aSecondObject, Attempt: attempt, View: slowView, Processes: 1, Callers: 8, Work: briefWork}
		share := func(contender string) float64 { return playWithoutFailures(t, w, contender).PerSecond / w.limit() }

		checkShare(t, fmt.Sprint(withAdvice, " at ", attempt), share(withAdvice), 0.75, 1.15)
		checkShare(t, fmt.Sprint(withoutGathering, " at ", attempt), share(withoutGathering), 0.4, 0.6)
	}
}

func TestStallAfterShortensTheWaitForAHangingView(t *testing.T) {
	t.Parallel()
	r := advised(withSlowView(aSecondObject, slowAttempt, 3), 300)
	r.ViewFault = viewHangs
	waiting := runner.InBubble(t, r)

	r.Contender = withStallAfter
	stalling := runner.InBubble(t, r)

	assert.Equal(t, stalling.Errors, 0)
	checkShare(t, "the ratio of the p99 waits", float64(stalling.P99)/float64(waiting.P99), 0, 0.7)
}

// A ferry with StallAfter takes a slow projection that keeps conflicting for one that hangs, and commits without waiting for it.
func TestLimitStallAfterHoldsBackAnAtomicViewOfASharedKey(t *testing.T) {
	t.Parallel()
	r := advised(withSlowView(anAtomicView, fastAttempt, 8), 150)
	waiting := runner.InBubble(t, r)

	r.Contender = withStallAfter
	stalling := runner.InBubble(t, r)

	checkShare(t, withAdvice, waiting.Counts[notInView]/waiting.Counts[allCalls], 0, 0.15)
	checkShare(t, withStallAfter, stalling.Counts[notInView]/stalling.Counts[allCalls], 0.4, 1)
}
