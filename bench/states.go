package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

// seatsIn is how many seats make a state of each size.
var seatsIn = map[string]int{"small": 1, "1 KB": 25, "12 KB": 300}

// stateLoads are the workloads. The states of the last do not fit into a service's cache.
var stateLoads = map[string]struct{ keys, callers int }{
	"one caller": {100, 1}, "100 keys": {100, 64}, "3,000 keys": {3000, 64},
}

// states measures what the size of its state costs a service. Each command changes one seat of a show.
var states = suite.Section{
	Name: "states", Page: report.Readme, Rounds: 3, Window: load.Window{Warm: time.Second, Measure: 2 * time.Second},
	Suites: []suite.Suite{statesOn(onSQLite), statesOn(onPostgres)},
	Summary: func(t *report.Tables, r suite.Result) {
		for _, c := range r.Contenders {
			t.Row("Commands per second", r.Title()).Set(c, r.Rate(c))
			t.Row("Client CPU per command, µs", r.Title()).Set(c, r.Count(c, "client µs"))
			t.Row("Allocations per command", r.Title()).Set(c, r.Count(c, "allocations"))
		}
	},
}

type (
	show struct {
		Seats map[string]seat
		Sales int64
	}
	seat struct {
		Buyer string
		Cents int
	}
	// sale sells Count seats, from the number First on.
	sale struct{ First, Count int }
)

func sell(s show, e sale) show {
	if s.Seats == nil {
		s.Seats = map[string]seat{}
	}

	for n := range e.Count {
		s.Seats[strconv.Itoa(100+e.First+n)] = seat{"somebody", 2500}
	}

	s.Sales++

	return s
}

func statesOn(e engine) suite.Suite {
	var workloads []suite.Workload
	for _, name := range []string{"one caller", "100 keys", "3,000 keys"} {
		workloads = append(workloads, suite.Workload{Name: name, Contenders: []string{"small", "1 KB", "12 KB"}})
	}

	return e.suite(workloads, measureStates)
}

func measureStates(ctx context.Context, t trial) (_ load.Sample, err error) {
	db, err := t.open(0)
	if err != nil {
		return load.Sample{}, err
	}
	defer func() { err = errors.Join(err, db.close()) }()

	accept := func(_ show, s sale) ([]sale, error) { return []sale{s}, nil }

	shows, err := goferry.Open(ctx, db.DB, goferry.Define("shows", accept, sell))
	if err != nil {
		return load.Sample{}, err
	}
	defer func() { err = errors.Join(err, shows.Close(ctx)) }()

	keys, seats := stateLoads[t.workload].keys, seatsIn[t.contender]
	if t.Quick {
		keys /= 20
	}

	opening := make([]goferry.Request[sale], keys)
	for key := range opening {
		opening[key] = goferry.Request[sale]{Key: strconv.Itoa(key), ID: "opening", Command: sale{0, seats}}
	}

	if _, errs := shows.SubmitAll(ctx, opening); errors.Join(errs...) != nil {
		return load.Sample{}, errors.Join(errs...)
	}

	var sold atomic.Int64
	before := allocations()

	sample, err := load.Run(ctx, t.Window, load.Group{Callers: stateLoads[t.workload].callers, Request: func(ctx context.Context, _, _ int) error {
		_, err := shows.Submit(ctx, strconv.Itoa(rand.IntN(keys)), strconv.FormatInt(sold.Add(1), 10), sale{rand.IntN(seats), 1})
		return err
	}})
	if err != nil {
		return sample, err
	}

	sample.Counts["allocations"] = float64(allocations()-before) / float64(max(sold.Load(), 1))

	return sample, checkSales(ctx, shows, keys, int64(keys)+sold.Load())
}

func allocations() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)

	return stats.Mallocs
}

func checkSales(ctx context.Context, shows *goferry.Service[show, sale, sale], keys int, want int64) error {
	var got int64

	for key := range keys {
		state, _, err := shows.State(ctx, strconv.Itoa(key))
		if err != nil {
			return err
		}

		got += state.Sales
	}

	if got != want {
		return fmt.Errorf("the states have %d sales, want %d", got, want)
	}

	return nil
}
