package postings

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/goferry/goferry/bench/internal/load"
)

// run is the measurement of one database.
type run struct {
	Config
	*server
	acked map[string]*checksum // By data set.
}

// newRun starts a server and posts the opening balances. The caller closes it.
func newRun(ctx context.Context, start func(ctx context.Context, dir string, accounts int) (*server, error), dir string, config Config) (run, error) {
	s, err := start(ctx, dir, config.Accounts)
	if err != nil {
		return run{}, err
	}
	s.contenders = slices.DeleteFunc(s.contenders, func(c contender) bool { return !selects(config.Contenders, c.name) })
	r := run{Config: config, server: s, acked: map[string]*checksum{}}
	if err := r.seed(ctx); err != nil {
		return run{}, errors.Join(err, s.close())
	}
	return r, nil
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

// seed posts the opening balances, in random order so that indexes are filled as in production.
func (r run) seed(ctx context.Context) error {
	for _, c := range r.contenders {
		if r.acked[c.data] != nil {
			continue
		}
		r.acked[c.data] = &checksum{}
		err := c.with(ctx, uniform, func(_ *client, p []process) error {
			all, ctx := errgroup.WithContext(ctx)
			all.SetLimit(r.Callers)
			for _, n := range rand.Perm(r.Accounts) {
				one := caller{process: p[0], acked: r.acked[c.data]}
				all.Go(func() error { return one.add(ctx, posting{newID(), account(n), opening}) })
			}
			return all.Wait()
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// rounds returns the samples of a workload by contender.
func (r run) rounds(ctx context.Context, w workload) (map[string][]Sample, error) {
	switch w.name {
	case catchUp.name:
		return r.catchUp(ctx)
	case besideStuck.name:
		return r.stuckRounds(ctx)
	}
	got, err := load.Turns(r.Rounds, len(r.contenders), func(i int) (s Sample, err error) {
		runtime.GC()
		err = r.contenders[i].with(ctx, w, func(c *client, p []process) (err error) {
			s, err = r.drive(ctx, w, c, p)
			return err
		})
		return s, err
	})
	samples := map[string][]Sample{}
	for i := range got {
		samples[r.contenders[i].name] = got[i]
	}
	return samples, err
}

// drive runs the callers for one window. The latencies include requests that outlast it.
func (r run) drive(ctx context.Context, w workload, c *client, processes []process) (Sample, error) {
	var measuring, over atomic.Bool
	var all errgroup.Group
	callers := make([]*caller, cmp.Or(w.callers, r.Callers))
	for i := range callers {
		one := &caller{process: processes[i%len(processes)], acked: r.acked[c.data]}
		callers[i] = one
		all.Go(func() (err error) {
			ctx, cancel := context.WithCancel(ctx) // Callers must not contend for one context.
			defer cancel()
			for key := w.keys(rand.New(rand.NewPCG(rand.Uint64(), 0)), r.Accounts); err == nil; {
				began := time.Now()
				if err = one.next(ctx, key()); measuring.Load() {
					one.latencies = append(one.latencies, time.Since(began))
				}
				if over.Load() {
					break
				}
			}
			return err
		})
	}
	time.Sleep(r.Window.Warm)
	measuring.Store(true)
	s, err := r.sample(ctx, c, &r.acked[c.data].rows, func() { time.Sleep(r.Window.Measure) })
	over.Store(true)
	if err = errors.Join(err, all.Wait()); err != nil {
		return s, err
	}
	latencies := []time.Duration{0}
	for _, one := range callers {
		latencies, s.Errors = append(latencies, one.latencies...), s.Errors+one.errors
	}
	slices.Sort(latencies)
	s.P99 = latencies[len(latencies)*99/100]
	return s, nil
}

// catchUp rebuilds the view while every key has one entry. The Tx view runs for only one window.
func (r run) catchUp(ctx context.Context) (map[string][]Sample, error) {
	samples := map[string][]Sample{}
	for round := 0; r.rewind != nil && selects(r.Contenders, pipeline) && round < r.Rounds; round++ {
		for _, c := range slices.Backward(r.contenders) { // The pipeline is last, and leaves the view complete.
			limit, ok := map[string]time.Duration{pipelineTx: r.Window.Measure, pipeline: 10 * time.Minute}[c.name]
			if !ok {
				continue
			}
			err := c.with(ctx, catchUp, func(cl *client, p []process) error {
				s, err := r.sweep(ctx, cl, p[0], limit)
				samples[c.name] = append(samples[c.name], s)
				return err
			})
			if err != nil {
				return nil, err
			}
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
