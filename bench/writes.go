package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/backends/memory"
	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/peer"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

var (
	delays      = schedule.Exponential(10 * time.Millisecond)
	recommended = delays.Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))
	fiveRetries = delays.Jittered().And(schedule.Recurs(5))
)

var writes = simulated("writes", 2*time.Second, func(t *report.Tables, r suite.Result) {
	row := t.Row("processes", r.Workload)
	row.Set("entries/s", r.Rate(r.Contenders[0]))
	row.Set("p99 ms", r.P99(r.Contenders[0]))
	for _, c := range r.Contenders {
		row.Set("failed batches, "+c, fmt.Sprintf("%.1f %%", r.Count(c, "% failed").Median()))
	}
}, contended(1), contended(2), contended(4), contended(8), contended(16), contended(32))

// contended has 128 callers in several processes that write one key. A batch fails when it has more
// conflicts than retries, and the latency includes submitting its entries again.
func contended(processes int) simulation {
	w := suite.Workload{Name: fmt.Sprint(processes), Contenders: []string{"10 retries", "5 retries"}}
	return simulation{w, func(ctx context.Context, w load.Window, contender int) (load.Sample, error) {
		shop := openShop(processes, []schedule.Schedule{recommended, fiveRetries}[contender])
		s, err := load.Run(ctx, w, load.Group{Callers: 128, Request: submitting(shop.submit, func(int, int) string { return shopKey })})
		s.Counts = map[string]float64{"% failed": 100 * float64(shop.failed.Load()) / float64(shop.calls.Load())}
		return s, errors.Join(err, shop.close())
	}}
}

const shopKey = "key"

// tally is the body of a record, and its view: the number of entries that were written. It has no
// identities, so that its size does not grow, and cannot find replays. That is good enough for
// these benchmarks, because an entry is submitted again only if it is known that it was not
// written.
type tally int

func count(t tally, input peer.Entry) (tally, peer.Entry, bool) { return t + 1, input.Answer(), true }

type entryID struct{ caller, n int }

func identOf(e peer.Entry) entryID { return entryID{e.Caller, e.N} }

type tallyStore = backends.ViewStore[string, tally]

type tallyOutcome = projected.Outcome[*backends.Error, peer.Entry]

// shop is a store whose calls take a millisecond, and some processes that write to it. Each has a
// ferry of its own.
type shop struct {
	disk      *memory.Store[string, tally, tally]
	processes []*ferry.Ferry[string, peer.Entry, tallyOutcome]

	ops, calls, failed, answered atomic.Int64
}

func openShop(processes int, retry schedule.Schedule) *shop {
	s := &shop{disk: memory.New[string](func(t tally) tally { return t })}
	write := projected.WholeRecord(
		fold.New[*backends.Error](identOf, tallyStore.Read, backends.Step(count), tallyStore.Commit, retry),
		backends.Record[tally].Pending,
		tallyStore.Project)
	for range processes {
		call := write.Provide(s.connect()).Call
		counted := func(ctx context.Context, key string, batch []peer.Entry) ([]tallyOutcome, error) {
			outs, err := call(ctx, key, batch)
			s.calls.Add(1)
			if err != nil {
				s.failed.Add(1)
			}
			return outs, err
		}
		lanes := ferry.PerKey(ferry.Config{Values: ferry.NoValues}, func(e peer.Entry) string { return e.Key }, counted)
		s.processes = append(s.processes, lanes)
	}
	return s
}

// connect returns the store as one process sees it.
func (s *shop) connect() tallyStore {
	slow := faults.Mix{Latency: faults.Latency{Min: time.Millisecond, Max: time.Millisecond}}
	plan := faults.Plan{Read: slow, Commit: slow, Project: slow, Hook: func(faults.Event) { s.ops.Add(1) }}
	return faults.View(faults.New(plan), s.disk)
}

// submit submits an entry to the process of its caller. It does so again if the batch had more
// conflicts than retries. A conflict is the only failure of this store, so the entry was not
// written.
func (s *shop) submit(ctx context.Context, input peer.Entry) (peer.Entry, error) {
	lanes := s.processes[input.Caller%len(s.processes)]
	for {
		out, err := lanes.Submit(ctx, input)
		if err == nil {
			s.answered.Add(1)
			return out.Result, nil
		}
		if !errors.Is(err, backends.ErrConflict) {
			return peer.Entry{}, err
		}
	}
}

// close ends the processes, and checks that every entry was written once.
func (s *shop) close() error {
	for _, lanes := range s.processes {
		if err := lanes.Close(context.Background()); err != nil {
			return err
		}
	}
	stored, err := s.disk.Read(context.Background(), shopKey)
	if answered := int(s.answered.Load()); err == nil && int(stored.Body) != answered {
		return fmt.Errorf("%d entries were written, want the %d that were acknowledged", stored.Body, answered)
	}
	return err
}
