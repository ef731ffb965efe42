// Package load runs callers that each submit an entry, wait for the result, and submit the next.
package load

import (
	"context"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/sourcegraph/conc/pool"

	"github.com/goferry/goferry/bench/internal/peer"
	"github.com/goferry/goferry/bench/internal/program"
)

// Group is a number of callers that do the same.
type Group struct {
	Callers int
	// Key returns the key of a caller's n-th entry.
	Key func(caller, n int) string
	// Think is how long a caller pauses after each entry.
	Think time.Duration
}

// Window says when to measure: for the time Measure, after the time Warm.
type Window struct{ Warm, Measure time.Duration }

// Sample is what was measured within the window for a group.
type Sample struct {
	PerSecond float64 // Entries that were answered.
	// The times include those of entries that were still in flight when the window ended. Without
	// them, the slowest entries would be missing.
	P50, P99 time.Duration
	// Think is how long the pauses of the callers really were, on average, because a sleep takes
	// longer than it is asked to.
	Think time.Duration
	Total
}

// Total is what the store and the process measured for all groups together.
type Total struct {
	Batch            float64       // The mean number of entries in a call of the store.
	CallP50, CallP99 time.Duration // How long the calls of the store took.
	// Per entry. They include the callers, who allocate nothing, and the store.
	CPU    time.Duration
	Allocs float64
}

// Submit is the method of a [peer.Carrier].
type Submit func(context.Context, peer.Entry) (peer.Entry, error)

// Run runs the callers of all groups at the same time, and returns what each group measured. The
// store notes its calls in m. Run returns an error if a submission fails, or returns a wrong output.
func Run(m *Meter, submit Submit, w Window, groups ...Group) ([]Sample, error) {
	r := &run{submit: submit, ended: make(chan struct{})}
	running := pool.New().WithContext(context.Background()).WithCancelOnError().WithFirstError()
	callers := make([][]*caller, len(groups))
	for i, g := range groups {
		for id := range g.Callers {
			c := &caller{run: r, Group: g, id: id}
			callers[i] = append(callers[i], c)
			running.Go(c.loop)
		}
	}
	time.Sleep(w.Warm)
	total, took := r.measure(m, w.Measure)
	err := running.Wait()
	samples := make([]Sample, len(groups))
	for i := range groups {
		samples[i] = summarize(callers[i], took)
		samples[i].Total = total
	}
	return samples, err
}

type run struct {
	submit Submit
	phase  atomic.Int32
	ended  chan struct{} // Closed when the phase is over.
}

// The phases of a run.
const (
	warming = iota
	measuring
	over
)

func (r *run) measure(m *Meter, d time.Duration) (Total, time.Duration) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	var calls histogram
	begun, cpu, done := time.Now(), program.CPU(), m.entries.Load()
	calls.add(&m.times, -1)
	r.phase.Store(measuring)
	time.Sleep(d)
	r.phase.Store(over)
	close(r.ended)
	calls.add(&m.times, 1)
	written, used, took := m.entries.Load()-done, program.CPU()-cpu, time.Since(begun)
	runtime.ReadMemStats(&after)
	entries := float64(max(written, 1))
	return Total{
		Batch:   float64(written) / float64(calls.total()),
		CallP50: calls.quantile(0.5),
		CallP99: calls.quantile(0.99),
		CPU:     time.Duration(float64(used) / entries),
		Allocs:  float64(after.Mallocs-before.Mallocs) / entries,
	}, took
}

type caller struct {
	*run
	Group
	id       int
	answered int // Within the window.
	times    histogram
	thought  time.Duration
	thoughts int
}

// loop submits entries until the run is over. It has a context of its own, as a request to a server
// has. If all callers waited for the end of the same context, they would wait for its lock, and the
// figures of carriers that let their callers leave would only show that.
func (c *caller) loop(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.pause(c.Think * time.Duration(c.id) / time.Duration(c.Callers)) // So that callers do not pause at the same time.
	for n := 0; c.phase.Load() != over && ctx.Err() == nil; n++ {
		input := peer.Entry{Key: c.Key(c.id, n), Caller: c.id, N: n}
		begun := time.Now()
		out, err := c.submit(ctx, input)
		c.note(time.Since(begun))
		if err == nil && out != input.Answer() {
			err = fmt.Errorf("entry %d of caller %d for %s: got entry %d of caller %d for %s", n, c.id, input.Key, out.N, out.Caller, out.Key)
		}
		if err != nil {
			return err
		}
		if took := c.pause(c.Think); took > 0 {
			c.thought += took
			c.thoughts++
		}
	}
	return nil
}

func (c *caller) note(took time.Duration) {
	switch c.phase.Load() {
	case measuring:
		c.answered++
		c.times.record(took)
	case over:
		c.times.record(took)
	}
}

// pause returns how long it really was, or 0 if the run has ended meanwhile.
func (c *caller) pause(d time.Duration) time.Duration {
	if d == 0 {
		return 0
	}
	begun := time.Now()
	select {
	case <-time.After(d):
		return time.Since(begun)
	case <-c.ended:
		return 0
	}
}

func summarize(callers []*caller, took time.Duration) Sample {
	var (
		times              histogram
		answered, thoughts int
		thought            time.Duration
	)
	for _, c := range callers {
		times.add(&c.times, 1)
		answered += c.answered
		thought, thoughts = thought+c.thought, thoughts+c.thoughts
	}
	return Sample{
		PerSecond: float64(answered) / took.Seconds(),
		P50:       times.quantile(0.5),
		P99:       times.quantile(0.99),
		Think:     thought / time.Duration(max(thoughts, 1)),
	}
}
