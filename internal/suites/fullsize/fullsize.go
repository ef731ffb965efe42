// Package fullsize tests a pipeline that the manual or an example offers for copying, with its own constants and lanes.
//
// The kits of package sim call a pipeline directly, with small batches. They cannot see a constant that is too small for a
// full batch, such as a deduplication window. Here so many callers share one key that the lanes fill their batches, and
// the network loses replies to writes that have landed.
//
// A test puts its pipeline or its store behind the network of a [Run], and calls [Play]. That checks the answers against a
// serial model, and returns the model's [History], with which the test compares the state and the view.
package fullsize

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// Key is the key of all inputs.
const Key = "ann"

// Run is the load and the network of one test. Make one with [OneProcess] or [ThreeProcesses].
type Run struct {
	// Rounds is how many inputs each caller submits, one after the other. A test on a slow store may lower it.
	Rounds int

	t         *testing.T
	processes int
	callers   int // of all processes together
	start     *start
	network

	resubmissions atomic.Int64
}

// OneProcess returns a run with 600 callers. None of them may get an error, so none resubmits an input.
func OneProcess(t *testing.T) *Run { return newRun(t, 1, 600) }

// ThreeProcesses returns a run with 300 callers in each process. A batch may use up its retries on conflicts, or find
// its outbox full, so a caller resubmits its input a second after an error.
func ThreeProcesses(t *testing.T) *Run { return newRun(t, 3, 900) }

func newRun(t *testing.T, processes, callers int) *Run {
	return &Run{
		Rounds:    2,
		t:         t,
		processes: processes,
		callers:   callers,
		start:     newStart(processes, callers),
		network:   network{random: rand.New(rand.NewPCG(1, 1))},
	}
}

// Observer lets the run fill a batch in each process, and tells the network which requests belong to a full batch.
func (r *Run) Observer() ferry.Observer {
	return ferry.Observer{BatchStarted: func(ctx context.Context, batch ferry.Batch) context.Context {
		r.start.holdBatch()
		return markIfFull(ctx, batch)
	}}
}

// AloneAndShared runs test with one process and with three, as parallel subtests in virtual time.
func AloneAndShared(t *testing.T, test func(t *testing.T, run *Run)) {
	t.Parallel()
	assert.RunInBubble(t, "one process", func(t *testing.T) { test(t, OneProcess(t)) })
	assert.RunInBubble(t, "three processes", func(t *testing.T) { test(t, ThreeProcesses(t)) })
}

// CloseAtEnd calls the Close of a process when the test ends.
func (r *Run) CloseAtEnd(closeProcess func(context.Context) error) {
	r.t.Cleanup(func() { assert.NoError(r.t, closeProcess(context.Background())) })
}

// Go calls the Run of a sweeper in the background, until the test ends.
func (r *Run) Go(sweep func(context.Context) error) {
	var sweeping sync.WaitGroup
	sweeping.Go(func() { _ = sweep(r.t.Context()) }) // It returns only when its context ends.
	r.t.Cleanup(sweeping.Wait)
}

// WantSource checks that file has these pieces of code. A test must repeat the settings that an example makes inside
// its main function, and this keeps the two from drifting apart.
func WantSource(t *testing.T, file string, code ...string) {
	t.Helper()

	source, err := os.ReadFile(file)
	assert.Must(t, err)
	assert.Contains(t, string(source), code...)
}

// ErrRejected is what a [Submit] returns for an input that the step has rejected.
var ErrRejected = errors.New("fullsize: the step has rejected the input")

// Submit gives an input to the lanes of one process, and returns the answer.
type Submit[Answer any] func(ctx context.Context, input Input) (Answer, error)

// Design describes a pipeline to [Play].
type Design[Answer comparable] struct {
	// Start starts one process, whose lanes must have the [Run.Observer].
	Start func() Submit[Answer]
	// Answer returns what the caller of an accepted input must be told. It must depend on the line's Number or Balance.
	Answer func(line Line) Answer
	// RejectsOverdrafts says that the step rejects an input that would make the balance negative.
	RejectsOverdrafts bool
}

// Play starts the processes, and lets their callers submit. It ends the test unless a serial execution gives the same
// answers. It also fails if the run was too easy: if no full batch lost a reply, or if a step that can reject never did.
func Play[Answer comparable](r *Run, design Design[Answer]) History {
	r.t.Helper()

	calls := submitAll(r, design)
	history, err := serialize(design, calls)
	assert.Must(r.t, err)
	r.t.Logf("%d inputs were accepted and %d rejected, after %d resubmissions; %d replies were lost, and %d full batches lost one",
		len(history.Lines), len(history.Rejected), r.resubmissions.Load(), r.lostReplies.Load(), r.fullBatchesHit.Load())

	if r.fullBatchesHit.Load() == 0 {
		r.t.Errorf("no batch of %d inputs lost the reply to a write that had landed", fullBatch)
	}
	if design.RejectsOverdrafts && len(history.Rejected) == 0 {
		r.t.Error("no input was rejected")
	}
	return history
}

// submitAll returns the calls of all callers, once they are answered.
func submitAll[Answer comparable](r *Run, design Design[Answer]) []call[Answer] {
	processes := make([]Submit[Answer], r.processes)
	for i := range processes {
		processes[i] = design.Start()
	}

	calls := make([]call[Answer], r.callers*r.Rounds)
	var clock atomic.Int64
	var callers sync.WaitGroup
	for caller := range r.callers {
		callers.Go(func() {
			r.start.admit(caller)

			for n := caller; n < len(calls); n += r.callers {
				c := &calls[n]
				c.input = newInput(n)
				c.began = clock.Add(1)
				c.answer, c.err = submitUntilAnswered(r, processes[caller%r.processes], c.input)
				c.ended = clock.Add(1)
			}
		})
	}
	callers.Wait()
	return calls
}

func submitUntilAnswered[Answer any](r *Run, submit Submit[Answer], input Input) (Answer, error) {
	const pause, maxAttempts = time.Second, 300

	for attempt := 1; ; attempt++ {
		answer, err := submit(r.t.Context(), input)
		switch {
		case err == nil, errors.Is(err, ErrRejected):
			return answer, err
		case r.processes == 1, attempt == maxAttempts:
			return answer, fmt.Errorf("attempt %d: %w", attempt, err)
		}

		r.resubmissions.Add(1)
		time.Sleep(pause)
	}
}
