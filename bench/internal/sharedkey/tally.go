package sharedkey

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/goferry/goferry/bench/internal/load"
)

// The names of the figures in a sample.
const (
	allCalls    = "calls"
	longestWait = "longest ms"

	// It counts the requests of all processes and their sweepers, and only the inputs whose calls have succeeded.
	requestsPerInput = "requests per input"

	// Only a pipeline with a view has these.
	notInView  = "not in view"
	longestLag = "longest lag ms"
)

// tally has what the callers got.
type tally struct {
	deadline time.Duration
	store    *store

	// mu guards all fields below while callers run.
	mu        sync.Mutex
	answers   map[string]int  // The rows of the accepted inputs, by ID.
	waits     []time.Duration // Of all calls.
	notInView int             // The accepted inputs that the view lacked when their callers were answered.
}

func newTally(deadline time.Duration, remote *store) *tally {
	return &tally{deadline: deadline, store: remote, answers: map[string]int{}}
}

// submit makes one call.
func (t *tally) submit(via process, id string) {
	ctx, cancel := context.WithTimeout(context.Background(), t.deadline)
	defer cancel()
	began := time.Now()
	row, err := via.submit(ctx, id)

	t.mu.Lock()
	defer t.mu.Unlock()

	t.waits = append(t.waits, time.Since(began))
	if err != nil {
		return
	}

	t.answers[id] = row
	if !t.store.viewHas(row) {
		t.notInView++
	}
}

// sample returns the figures, once all callers have returned. Its Errors are the failed calls.
func (t *tally) sample(took time.Duration) load.Sample {
	slices.Sort(t.waits)
	calls := len(t.waits)

	return load.Sample{
		PerSecond: float64(len(t.answers)) / took.Seconds(),
		P50:       t.waits[calls/2],
		P99:       t.waits[calls*99/100],
		Errors:    calls - len(t.answers),
		Counts:    map[string]float64{allCalls: float64(calls), longestWait: 1000 * t.waits[calls-1].Seconds()},
	}
}
