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
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/fold"
	"github.com/goferry/goferry/projected"
	"github.com/goferry/goferry/schedule"
)

const writesText = `Ferry and ProjectedWrite on the memory store, whose reads, commits and projections each take a millisecond. 128 callers in several
processes write one key. "Failed" batches exhausted their retries on conflicts; p99 includes resubmitting them. Every round checks that
each acknowledged entry is stored once.
`

var (
	delays      = schedule.Exponential(10 * time.Millisecond)
	recommended = delays.Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))
	fiveRetries = delays.Jittered().And(schedule.Recurs(5))
)

// contended is one round of the section writes.
type contended struct {
	load.Sample
	failed float64 // The share of the batches.
}

func writes(r *results, s scale) error {
	fmt.Fprint(r.show, writesText, "\n")
	s.window.Measure *= 5 // There are few batches.
	schedules := []schedule.Schedule{recommended, fiveRetries}
	failed := func(all []contended) string {
		return fmt.Sprintf("%.1f %%", 100*load.Median(all, func(c contended) float64 { return c.failed }))
	}
	var rows [][]string
	for _, processes := range []int{1, 2, 4, 8, 16, 32} {
		got, err := load.Turns(s.rounds, len(schedules), func(i int) (contended, error) { return contend(processes, schedules[i], s) })
		if err != nil {
			return err
		}
		rows = append(rows, []string{
			fmt.Sprint(processes),
			report.Number(load.Median(got[0], func(c contended) float64 { return c.PerSecond })),
			report.Duration(load.Median(got[0], func(c contended) time.Duration { return c.P99 })),
			failed(got[0]), failed(got[1]),
		})
	}
	r.summary = report.Table([]string{"processes", "entries/s", "p99", "failed batches", "with 5 retries"}, rows)
	return nil
}

// contend measures one round in which the callers of several processes write one key.
func contend(processes int, retry schedule.Schedule, s scale) (contended, error) {
	shop := openShop(processes, retry)
	got, err := load.Run(&load.Meter{}, shop.submit, s.window, load.Group{Callers: max(s.some(128), processes), Key: load.One(load.Keys(1))})
	err = errors.Join(err, shop.close())
	return contended{got[0], float64(shop.failed.Load()) / float64(shop.calls.Load())}, err
}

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
		lanes := ferry.PerKey(ferry.Config{}, func(e peer.Entry) string { return e.Key }, counted)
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
	written := 0
	for key, err := range s.disk.Keys(context.Background()) {
		if err != nil {
			return err
		}
		record, err := s.disk.Read(context.Background(), key)
		if err != nil {
			return err
		}
		written += int(record.Body)
	}
	if answered := int(s.answered.Load()); written != answered {
		return fmt.Errorf("%d entries were written, want the %d that were acknowledged", written, answered)
	}
	return nil
}
