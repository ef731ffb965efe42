package main

import (
	"context"
	"errors"
	"iter"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/examples/internal/demo"
	"github.com/goferry/goferry/examples/internal/ledger"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

// store is whatever keeps logs, and beside them whatever keeps their view.
type store struct {
	ledger.Logs
	views ledger.Views
}

func (s store) show(ctx context.Context, account string, now ledger.Statement, _ int64) error {
	return ledger.PutStatement(ctx, s.views, account, now)
}

// The pipeline: commit entries to their account's log, then write its statement.
var (
	statement = projected.StateView("statement", store.show)
	write     = projected.OnLogs(ledger.Entry.Ident, ledger.BookInLog, ledger.Booked,
		schedule.Exponential(10*time.Millisecond).Jittered().And(schedule.Recurs(3)), statement)
)

// bounds are tight, so that an outage and a few hundred clients show what they do.
var bounds = ferry.Config{MaxInFlight: 8, MaxQueued: 256, MaxQueuedPerKey: 48}

// weather is the usual one of both stores: slow, and now and then throttled or with an answer lost.
var weather = func() faults.Plan {
	slow := faults.Mix{Latency: faults.Latency{Min: time.Millisecond, Max: 3 * time.Millisecond}}
	rough := slow
	rough.Throttle, rough.Lost = faults.Rate{P: 0.02}, faults.Rate{P: 0.005}
	return faults.Plan{Seed: 1, Read: slow, Commit: rough}
}()

// slow is how long a batch takes that -verbose tells of.
const slow = 200 * time.Millisecond

// console is the whole program but its listener.
type console struct {
	disk    *demo.LogDisk // the stores without their faults
	logs    *faults.Faults
	views   *faults.Faults
	lanes   *ferry.Ferry[string, ledger.Entry, demo.Outcome]
	sweeper *projected.Sweeper[string, string]
	load    *load
	meter   *meter
	hottest ferry.HotKeys
	history *history

	mu    sync.Mutex
	state controls // guarded by mu
}

func newConsole(disk *demo.LogDisk, begin controls, log ferry.Observer) *console {
	c := &console{disk: disk, logs: faults.New(weather), views: faults.New(weather), meter: &meter{}, history: newHistory(), state: begin}
	disk.Pending = func(ctx context.Context) iter.Seq2[string, error] {
		return statement.PendingKeys(store{disk.Logs, disk.Views}, ctx)
	}
	rough := store{faults.Logs(c.logs, disk.Logs), faults.Rows(c.views, disk.Views)}
	cfg := bounds
	cfg.Observer = ferry.Observers(c.meter.observer(), c.hottest.Observer(), log)
	cfg.Values = ferry.NoValues
	c.lanes = ferry.PerKey(cfg, ledger.Entry.Key, write.Provide(rough).Call)
	c.load = newLoad(c.lanes.Submit, c.meter)
	c.sweeper = projected.NewSweeper(write, rough, statement.PendingKeys)
	c.sweeper.Every = schedule.Spaced(200 * time.Millisecond).Jittered()
	c.sweeper.MaxBackoff = 2 * time.Second
	c.sweeper.Timeout = grace
	c.sweeper.OnVisit, c.sweeper.OnRound = c.meter.visited, c.meter.swept
	return c
}

// grace is how long requests and batches may take to end.
const grace = 5 * time.Second

// serve runs the console on listener until ctx ends, and then waits for all that it has begun.
func (c *console) serve(ctx context.Context, listener net.Listener) error {
	running, stop := context.WithCancel(ctx)
	defer stop()
	server := &http.Server{
		Handler:           c.handler(),
		ReadHeaderTimeout: grace,
		BaseContext:       func(net.Listener) context.Context { return running }, // Ends the streams of events, too.
	}
	var parts sync.WaitGroup
	var failed error
	parts.Go(func() {
		defer stop()
		failed = server.Serve(listener)
	})
	parts.Go(func() { _ = c.sweeper.Run(running) })
	parts.Go(func() { c.watch(running) })
	c.begin()
	<-running.Done()

	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), grace)
	defer cancel()
	err := server.Shutdown(ending)
	c.load.stop()
	err = errors.Join(err, c.lanes.Close(ending))
	parts.Wait()
	if !errors.Is(failed, http.ErrServerClosed) {
		err = errors.Join(failed, err)
	}
	return err
}
