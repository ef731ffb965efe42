// Package load runs concurrent callers, and measures their throughput and latency.
package load

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

// Request sends the n-th request of a caller and waits for its result. An error ends the run.
type Request func(ctx context.Context, caller, n int) error

// Group is a number of callers that each send one request at a time.
type Group struct {
	Callers int
	Request Request
	// Think is how long a caller pauses after each request.
	Think time.Duration
}

// Window says when to measure: for the time Measure, after the time Warm.
type Window struct{ Warm, Measure time.Duration }

// Sample is the result of one round.
type Sample struct {
	PerSecond float64
	// The latencies include requests that outlast the window, or the slowest would be missing.
	P50, P99 time.Duration
	Errors   int                // Requests that had to be repeated.
	Counts   map[string]float64 // Further figures, by name.
}

// Run runs a group for one window.
func Run(ctx context.Context, w Window, g Group) (Sample, error) {
	r := Start(ctx, g)
	r.Wait(w.Warm)
	r.Record()
	r.Wait(w.Measure)
	return r.Stop()
}

// Running is a group whose callers have started. One goroutine controls it, and must call Stop.
type Running struct {
	// Stop ends the window, waits for the requests in flight, and returns the first error of a
	// caller or of the context. Later calls return the same.
	Stop func() (Sample, error)

	ctx       context.Context // Ends when the callers stop or fail.
	recording atomic.Bool
	begun     time.Time
	cpu       time.Duration // Of the process, when the window began.

	mu        sync.Mutex
	latencies []time.Duration // guarded by mu
	answered  int             // guarded by mu; within the window
}

// Start starts the callers of g. Nothing is measured before [Running.Record].
func Start(ctx context.Context, g Group) *Running {
	callers, requests := errgroup.WithContext(ctx)
	running, end := context.WithCancel(requests)
	r := &Running{ctx: running}
	for id := range g.Callers {
		callers.Go(func() error { return r.call(requests, g, id) })
	}
	r.Stop = sync.OnceValues(func() (Sample, error) {
		end()
		took, cpu := time.Since(r.begun), CPU()-r.cpu
		if err := callers.Wait(); err != nil {
			return Sample{}, err
		}
		return r.sample(took, cpu), ctx.Err()
	})
	return r
}

// Record begins the window.
func (r *Running) Record() {
	r.begun, r.cpu = time.Now(), CPU()
	r.recording.Store(true)
}

// Wait sleeps for d. It returns false, possibly early, if the callers have stopped or failed.
func (r *Running) Wait(d time.Duration) bool {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-r.ctx.Done():
		}
	}
	return r.ctx.Err() == nil
}

// call is the loop of a caller. It has a context of its own, as a request to a server has, so that
// callers do not contend for the lock of a shared one.
func (r *Running) call(ctx context.Context, g Group, id int) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var latencies []time.Duration
	answered := 0
	r.Wait(g.Think * time.Duration(id) / time.Duration(g.Callers)) // So that callers do not pause in step.
	for n, more := 0, true; more; n++ {
		began := time.Now()
		if err := g.Request(ctx, id, n); err != nil {
			return err
		}
		if r.recording.Load() {
			latencies = append(latencies, time.Since(began))
			if r.ctx.Err() == nil {
				answered++
			}
		}
		more = r.Wait(g.Think)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.latencies, r.answered = append(r.latencies, latencies...), r.answered+answered
	return nil
}

func (r *Running) sample(took, cpu time.Duration) Sample {
	s := Sample{
		PerSecond: float64(r.answered) / took.Seconds(),
		Counts:    map[string]float64{"client µs": float64(cpu.Microseconds()) / float64(max(r.answered, 1))},
	}
	if n := len(r.latencies); n > 0 {
		slices.Sort(r.latencies)
		s.P50, s.P99 = r.latencies[n/2], r.latencies[n*99/100]
	}
	return s
}

// CPU returns the CPU time that this process has used.
func CPU() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &t); err != nil {
		panic(err) // Every system that has the clock lets a process read its own.
	}
	return time.Duration(t.Nano())
}
