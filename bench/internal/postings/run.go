package postings

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/suite"
)

// defaultCallers is the number of callers of most workloads.
const defaultCallers = 256

// run is the measurement of one database.
type run struct {
	*server
	accounts int
	window   load.Window
	acked    map[string]*checksum // By data set.
}

// newRun returns a run that has no server yet. It has so many accounts, unless c says otherwise.
func newRun(c suite.Config, accounts int) run {
	r := run{accounts: cmp.Or(c.Accounts, accounts), window: c.Window, acked: map[string]*checksum{}}
	if c.Quick {
		r.accounts = min(r.accounts, 200)
	}
	return r
}

func (r run) named(name string) contender {
	return r.contenders[slices.IndexFunc(r.contenders, func(c contender) bool { return c.name == name })]
}

// with opens the processes of a workload, calls f, and closes them.
func (c contender) with(ctx context.Context, w workload, f func(*client, []process) error) (err error) {
	processes := make([]process, max(w.processes, 1))
	cl := &client{data: c.data, conns: poolSize / len(processes), Network: load.Network{Delay: w.delay}}
	for i := 0; i < len(processes) && err == nil; i++ {
		processes[i], err = c.open(ctx, cl)
	}
	if err == nil {
		err = f(cl, processes)
	}
	return errors.Join(err, cl.close())
}

// seed posts the missing opening balances of some contenders, in random order so that indexes are
// filled as in production.
func (r run) seed(ctx context.Context, names ...string) error {
	for _, c := range r.contenders {
		if r.acked[c.data] != nil || !slices.Contains(names, c.name) {
			continue
		}
		r.acked[c.data] = &checksum{}
		err := c.with(ctx, uniform, func(_ *client, p []process) error {
			all, untilError := errgroup.WithContext(ctx)
			all.SetLimit(defaultCallers)
			for _, n := range rand.Perm(r.accounts) {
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

// round measures one contender once. All contenders of w are seeded before the first round.
func (r run) round(ctx context.Context, w workload, name string) (s load.Sample, err error) {
	if w.transfer && name == service { // It needs Messages for the credit.
		name = withMessages
	}
	if err := r.seed(ctx, slices.Concat(w.contenders, []string{name})...); err != nil {
		return s, err
	}
	err = r.named(name).with(ctx, w, func(c *client, p []process) (err error) {
		s, err = r.drive(ctx, w, c, p)
		return err
	})
	return s, err
}

// after settles the process unless err is set.
func (p process) after(ctx context.Context, err error) error {
	if err != nil || p.settle == nil {
		return err
	}
	return p.settle(ctx)
}

// drive runs the callers for one window. Throughput counts stored entries, and so excludes
// duplicates and overdrafts.
func (r run) drive(ctx context.Context, w workload, c *client, processes []process) (load.Sample, error) {
	acked, callers := r.acked[c.data], make([]caller, cmp.Or(w.callers, defaultCallers))
	for i := range callers {
		callers[i] = caller{process: processes[i%len(processes)], acked: acked, key: w.keys(rand.New(rand.NewPCG(rand.Uint64(), 0)), r.accounts)}
	}
	group := load.Group{Callers: len(callers), Request: func(ctx context.Context, i, _ int) error { return callers[i].next(ctx, w.transfer) }}
	running := load.Start(ctx, group)
	drain := func() error {
		_, err := running.Stop()
		return processes[0].after(ctx, err)
	}
	running.Wait(r.window.Warm)
	var errWarm, errWindow error
	if w.drained { // No work crosses either end of the window.
		errWarm = drain()
	}
	s, errSample := r.sample(ctx, c, &acked.rows, func() {
		if w.drained {
			running = load.Start(ctx, group)
			defer func() { errWindow = drain() }()
		}
		running.Record()
		end := acked.rows.Load() + uint64(w.entries*r.accounts)
		for running.Wait(r.window.Measure); acked.rows.Load() < end && running.Wait(10*time.Millisecond); {
		}
	})
	times, err := running.Stop()
	s.P50, s.P99 = times.P50, times.P99
	for _, one := range callers {
		s.Errors += one.errors
	}
	return s, cmp.Or(errWarm, errWindow, err, errSample)
}
