package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

// retentionLoad is a load whose database should stop growing.
type retentionLoad struct {
	name string
	// open opens services on db with [serve], and returns what their callers do.
	open func(ctx context.Context, db *database, policy goferry.Retention, c suite.Config) (load.Request, error)
}

var retentionLoads = []retentionLoad{
	{"busy keys", busyKeys},
}

func busyKeys(ctx context.Context, db *database, policy goferry.Retention, c suite.Config) (load.Request, error) {
	s, err := serve(ctx, db, sums(policy))
	return func(ctx context.Context, caller, _ int) error {
		_, err := s.Submit(ctx, fmt.Sprint(caller%c.Keys), rand.Text(), 1)
		return err
	}, err
}

func sums(policy goferry.Retention) goferry.Definition[int, int, int] {
	d := goferry.Define("sums", func(_, n int) ([]int, error) { return []int{n}, nil }, func(sum, n int) int { return sum + n })
	d.Retention = policy
	return d
}

// serve opens a service that is closed with db.
func serve[S, C, E any](ctx context.Context, db *database, d goferry.Definition[S, C, E]) (*goferry.Service[S, C, E], error) {
	s, err := goferry.Open(ctx, db.DB, d)
	if err == nil {
		db.add(func() error { return s.Close(ctx) })
	}
	return s, err
}

// The workload retentionCost runs busyKeys with each of three policies.
const (
	retentionCost = "throughput"
	noRetention   = "no retention"
	oneWindow     = "one window"
	twoWindows    = "two windows"
)

// policyOf deletes an entry after period. With two windows it first trims it, which is another write.
func policyOf(contender string, period time.Duration) goferry.Retention {
	return map[string]goferry.Retention{
		oneWindow:  {Entries: period, IDs: period, Rate: 1_000_000},
		twoWindows: {Entries: period * 3 / 4, IDs: period, Rate: 1_000_000},
	}[contender]
}

var retention = suite.Section{Name: "retention", Rounds: 1, Suites: retentionOn(onSQLite, onPostgres, onMongoDB), Summary: func(t *report.Tables, r suite.Result) {
	if r.Workload != retentionCost {
		t.Row("bytes after ten periods, to those after two", r.Workload).Set(r.Database, r.Count(twoWindows, "growth"))
		return
	}
	for _, c := range r.Contenders[1:] {
		t.Row("throughput, to that with "+r.Contenders[0], c).Set(r.Database, r.Ratio(c))
	}
}}

func retentionOn(engines ...engine) (suites []suite.Suite) {
	var workloads []suite.Workload
	for _, l := range retentionLoads {
		workloads = append(workloads, suite.Workload{Name: l.name, Contenders: []string{twoWindows}})
	}
	workloads = append(workloads, suite.Workload{Name: retentionCost, Contenders: []string{noRetention, oneWindow, twoWindows}})
	for _, e := range engines {
		suites = append(suites, e.suite(workloads, measureRetention))
	}
	return suites
}

func measureRetention(ctx context.Context, t trial) (_ load.Sample, err error) {
	db, err := t.open(0)
	if err != nil {
		return load.Sample{}, err
	}
	defer func() { err = errors.Join(err, db.close()) }()
	open, period := busyKeys, t.Period
	if t.workload != retentionCost {
		open = retentionLoads[slices.IndexFunc(retentionLoads, func(l retentionLoad) bool { return l.name == t.workload })].open
		period = 2 * time.Second
	}
	policy := policyOf(t.contender, period)
	if t.Quick { // The policy is too long to expire much.
		period = t.Window.Measure / 4
	}
	request, err := open(ctx, db, policy, t.Config)
	if err != nil {
		return load.Sample{}, err
	}
	callers := load.Group{Callers: t.Callers, Request: request}
	switch {
	case t.workload != retentionCost:
		return measureSize(ctx, db, period, callers)
	case t.contender == noRetention:
		return load.Run(ctx, load.Window{Warm: period / 20, Measure: period / 2}, callers)
	default:
		return load.Run(ctx, load.Window{Warm: period * 3 / 2, Measure: period}, callers)
	}
}

// measureSize compares the size after ten periods with that after two. It asks for the size in every
// period, because that vacuums PostgreSQL.
func measureSize(ctx context.Context, db *database, period time.Duration, callers load.Group) (load.Sample, error) {
	running, begun := load.Start(ctx, callers), time.Now()
	running.Record()
	var after [11]int64
	var errSize error
	for n := 1; n <= 10 && errSize == nil && running.Wait(time.Until(begun.Add(time.Duration(n)*period))); n++ {
		after[n], errSize = db.bytes()
	}
	s, err := running.Stop()
	s.Counts = map[string]float64{"bytes after 2": float64(after[2]), "bytes after 10": float64(after[10]), "growth": float64(after[10]) / float64(after[2])}
	return s, errors.Join(err, errSize)
}
