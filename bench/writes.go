package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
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

const writesText = `Ferry and ProjectedWrite on the memory store, with simulated network latency. A "call" here is a whole batch: read, commit and projection, each
delayed by a millisecond. Every round checks that each acknowledged entry is stored once.
`

const crowdText = `Below, 128 callers in several processes write one key under three retry schedules, all with jittered exponential backoff from 10 ms.
"Failed" batches exhausted their retries on conflicts; p99 includes resubmitting them.
`

// visit is one workload of the section writes.
type visit struct {
	processes, callers, keys int
	retry                    schedule.Schedule
}

var visits = []visit{{1, 4, 4, patient}, {1, 64, 4, patient}, {1, 1024, 4, patient}, {1, 128, 1, patient}}

var (
	delays  = schedule.Exponential(10 * time.Millisecond)
	patient = delays.Capped(100 * time.Millisecond).Jittered().And(schedule.Recurs(20))

	crowds    = []int{1, 2, 4, 8, 16, 32}
	schedules = []struct {
		name string
		schedule.Schedule
	}{
		{"5 retries", delays.Jittered().And(schedule.Recurs(5))},
		{"10, up to 200 ms", delays.Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))},
		{"20, up to 100 ms", patient},
	}
)

func writes(r *results, s scale) error {
	r.Text(writesText)
	got, err := load.Turns(s.rounds, len(visits), func(i int) (load.Sample, error) {
		sample, _, err := visits[i].run(s)
		return sample, err
	})
	if err != nil {
		return err
	}
	var rows [][]string
	for i, v := range visits {
		rows = append(rows, slices.Concat([]string{fmt.Sprint(v.callers), fmt.Sprint(v.keys)}, rate(got[i])))
	}
	r.Table("", slices.Concat([]string{"callers", "keys"}, rates), rows)
	return crowded(r, s)
}

// crowded is the part of the section with several processes on one key.
func crowded(r *results, s scale) error {
	r.Text(crowdText)
	s.window.Measure *= 5 // There are few batches.
	failed := make([][]float64, len(crowds)*len(schedules))
	got, err := load.Turns(s.rounds, len(failed), func(i int) (load.Sample, error) {
		v := visit{processes: crowds[i/len(schedules)], callers: 128, keys: 1, retry: schedules[i%len(schedules)].Schedule}
		sample, share, err := v.run(s)
		failed[i] = append(failed[i], share)
		return sample, err
	})
	if err != nil {
		return err
	}
	header := []string{"processes"}
	for _, retry := range schedules {
		header = append(header, retry.name+": failed", "p99", "entries/s")
	}
	rows := make([][]string, len(crowds))
	for i := range failed {
		row := &rows[i/len(schedules)]
		if *row == nil {
			*row = []string{fmt.Sprint(crowds[i/len(schedules)])}
		}
		*row = append(*row,
			fmt.Sprintf("%.1f %%", 100*load.Median(failed[i], func(f float64) float64 { return f })),
			report.Duration(load.Median(got[i], func(s load.Sample) time.Duration { return s.P99 })),
			report.Number(load.Median(got[i], perSecond)))
	}
	r.Table("", header, rows)
	var summary [][]string
	for _, row := range rows { // Each schedule has three columns. The second is the recommended one.
		summary = append(summary, []string{row[0], row[6], row[5], row[4], row[1]})
	}
	r.summary = report.Table([]string{"processes", "entries/s", "p99", "failed batches", "with 5 retries"}, summary)
	return nil
}

// run runs callers, spread over keys, for the time of a window. failed is the share of the calls.
func (v visit) run(s scale) (sample load.Sample, failed float64, err error) {
	shop := openShop(v.processes, v.retry)
	got, err := load.Run(&shop.batches, shop.submit, s.window, load.Group{Callers: max(s.some(v.callers), v.processes), Key: load.One(load.Keys(v.keys))})
	err = errors.Join(err, shop.close())
	return got[0], float64(shop.failed.Load()) / float64(shop.calls.Load()), err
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

	batches                      load.Meter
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
		lanes := ferry.PerKey(ferry.Config{}, func(e peer.Entry) string { return e.Key }, metered(&s.batches, counted))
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
