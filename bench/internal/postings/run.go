package postings

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/pprof"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/goferry/goferry/bench/internal/load"
)

// run is the measurement of one database.
type run struct {
	Config
	*server
	acked map[string]*checksum // By data set.
}

// newRun starts a server. The caller closes it.
func newRun(ctx context.Context, start starter, dir string, config Config) (run, error) {
	s, err := start(ctx, dir, config.Accounts)
	if err != nil {
		return run{}, err
	}
	s.contenders = slices.DeleteFunc(s.contenders, func(c contender) bool { return !selects(config.Contenders, c.name) })
	return run{Config: config, server: s, acked: map[string]*checksum{}}, nil
}

// with opens the processes of a workload, calls f, and closes them.
func (c contender) with(ctx context.Context, w workload, f func(*client, []process) error) (err error) {
	processes := make([]process, max(w.processes, 1))
	cl := &client{data: c.data, conns: poolSize / len(processes), delay: w.delay, faults: w.faults}
	for i := 0; i < len(processes) && err == nil; i++ {
		processes[i], err = c.open(ctx, cl)
	}
	if err == nil {
		err = f(cl, processes)
	}
	if err = errors.Join(err, cl.close()); err != nil {
		return fmt.Errorf("%s: %w", c.name, err)
	}
	return nil
}

// seed posts the missing opening balances, in random order so that indexes are filled as in production.
func (r run) seed(ctx context.Context) error {
	for _, c := range r.contenders {
		if r.acked[c.data] != nil {
			continue
		}
		r.acked[c.data] = &checksum{}
		err := c.with(ctx, uniform, func(_ *client, p []process) error {
			all, untilError := errgroup.WithContext(ctx)
			all.SetLimit(r.Callers)
			for _, n := range rand.Perm(r.Accounts) {
				one := caller{process: p[0], acked: r.acked[c.data]}
				all.Go(func() error { return one.add(untilError, posting{ID: newID(), Account: account(n), Amount: opening}) })
			}
			return p[0].after(ctx, all.Wait())
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// rounds returns the samples of a workload by contender.
func (r run) rounds(ctx context.Context, w workload) (map[string][]Sample, error) {
	r.server = new(*r.server)
	r.contenders = slices.DeleteFunc(slices.Clone(r.contenders), func(c contender) bool {
		return !w.includes(c) || w.name == catchUp.name && r.rewind == nil
	})
	if err := r.seed(ctx); err != nil {
		return nil, err
	}
	switch w.name {
	case catchUp.name:
		return r.catchUp(ctx)
	case besideStuck.name:
		return r.stuckRounds(ctx)
	}
	got, err := load.Turns(r.Rounds, len(r.contenders), func(i int) (s Sample, err error) {
		runtime.GC()
		pprof.Do(ctx, pprof.Labels("contender", r.contenders[i].name), func(ctx context.Context) {
			err = r.contenders[i].with(ctx, w, func(c *client, p []process) (err error) {
				s, err = r.drive(ctx, w, c, p)
				return err
			})
		})
		return s, err
	})
	samples := map[string][]Sample{}
	for i := range got {
		samples[r.contenders[i].name] = got[i]
	}
	if sent := samples[withMessages]; w.transfer && sent != nil { // It takes the service's place in the reports.
		delete(samples, withMessages)
		samples[service] = sent
	}
	return samples, err
}

// after settles the process unless err is set.
func (p process) after(ctx context.Context, err error) error {
	if err != nil || p.settle == nil {
		return err
	}
	return p.settle(ctx)
}

// drive runs the callers for one window. The latencies include requests that outlast it.
func (r run) drive(ctx context.Context, w workload, c *client, processes []process) (Sample, error) {
	var measuring atomic.Bool
	callers := make([]*caller, cmp.Or(w.callers, r.Callers))
	for i := range callers {
		callers[i] = &caller{process: processes[i%len(processes)], acked: r.acked[c.data]}
	}
	stop := r.call(ctx, w, callers, &measuring)
	time.Sleep(r.Window.Warm)
	var errWarm, errWindow error
	window := func() { time.Sleep(r.Window.Measure) }
	if rows := &r.acked[c.data].rows; w.entries > 0 {
		end := rows.Load() + uint64(w.entries*r.Accounts)
		window = func() {
			for limit := time.Now().Add(10 * time.Minute); rows.Load() < end && ctx.Err() == nil && time.Now().Before(limit); {
				time.Sleep(10 * time.Millisecond)
			}
		}
	}
	if w.drained { // No work crosses either end of the window.
		errWarm = processes[0].after(ctx, stop())
		window = func() {
			stop = r.call(ctx, w, callers, &measuring)
			time.Sleep(r.Window.Measure)
			errWindow = processes[0].after(ctx, stop())
		}
	}
	measuring.Store(true)
	s, err := r.sample(ctx, c, &r.acked[c.data].rows, window)
	if err = cmp.Or(errWarm, errWindow, stop(), err); err != nil {
		return s, err
	}
	latencies := []time.Duration{0}
	for _, one := range callers {
		latencies, s.Errors = append(latencies, one.latencies...), s.Errors+one.errors
	}
	slices.Sort(latencies)
	s.P50, s.P99 = latencies[len(latencies)/2], latencies[len(latencies)*99/100]
	return s, nil
}

// call starts the callers. stop waits for their requests, and may be called repeatedly.
func (r run) call(ctx context.Context, w workload, callers []*caller, measuring *atomic.Bool) (stop func() error) {
	var over atomic.Bool
	var all errgroup.Group
	due := func() (time.Time, bool) { return time.Now(), !over.Load() }
	if w.rate > 0 {
		times := make(chan time.Time, 1<<16)
		all.Go(func() error { pace(times, w.rate, &over); return nil })
		due = func() (time.Time, bool) { at, ok := <-times; return at, ok }
	}
	for _, one := range callers {
		all.Go(func() (err error) {
			ctx, cancel := context.WithCancel(ctx) // Callers must not contend for one context.
			defer cancel()
			key := w.keys(rand.New(rand.NewPCG(rand.Uint64(), 0)), r.Accounts)
			for began, ok := due(); ok && err == nil; began, ok = due() {
				if err = one.next(ctx, key, w.transfer); measuring.Load() {
					one.latencies = append(one.latencies, time.Since(began))
				}
			}
			return err
		})
	}
	return func() error { over.Store(true); return all.Wait() }
}

// pace sends the scheduled times of Poisson arrivals as they fall due. Latency is measured from
// them, so it includes any wait for a free caller.
func pace(times chan<- time.Time, rate int, over *atomic.Bool) {
	defer close(times)
	for at := time.Now(); !over.Load(); at = at.Add(time.Duration(rand.ExpFloat64() * float64(time.Second) / float64(rate))) {
		for wait := time.Until(at); wait > 0; wait = time.Until(at) {
			span := unix.NsecToTimeval(wait.Nanoseconds())
			_, _ = unix.Select(0, nil, nil, nil, &span) // time.Sleep oversleeps by up to 1 ms in an idle process.
		}
		times <- at
	}
}

// catchUp rebuilds the view once, while every key has one entry. The Tx view runs for only one window.
func (r run) catchUp(ctx context.Context) (map[string][]Sample, error) {
	if !selects(r.Contenders, pipeline) {
		return nil, nil
	}
	samples := map[string][]Sample{}
	for _, c := range slices.Backward(r.contenders) { // The pipeline is last, and leaves the view complete.
		limit := map[string]time.Duration{pipelineTx: r.Window.Measure, pipeline: 10 * time.Minute}[c.name]
		err := c.with(ctx, catchUp, func(cl *client, p []process) error {
			s, err := r.sweep(ctx, cl, p[0], limit)
			samples[c.name] = []Sample{s}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return samples, nil
}

func (r run) sweep(ctx context.Context, c *client, p process, limit time.Duration) (Sample, error) {
	if err := r.rewind(ctx); err != nil {
		return Sample{}, err
	}
	var keys atomic.Uint64
	return r.sample(ctx, c, &keys, func() {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		var seen sync.Map // A key may be listed again just before its visit ends.
		p.sweep(ctx, func(key string) {
			if _, again := seen.LoadOrStore(key, true); !again && keys.Add(1) == uint64(r.Accounts) {
				cancel()
			}
		})
	})
}
