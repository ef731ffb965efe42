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
	horizon "github.com/goferry/goferry/internal/service/retention"
)

// retentionLoad is a load whose database should stop growing.
type retentionLoad struct {
	name   string
	period time.Duration
	// open opens services on db with [serve], and returns what their callers do.
	open func(ctx context.Context, db *database, policy goferry.Retention, c suite.Config) (load.Request, error)
}

var retentionLoads = []retentionLoad{
	{"busy keys", 2 * time.Second, busyKeys},
	{"fixed keys with messages and a subscription", 10 * time.Second, paced(withMessages, false, false)},
	{"fixed keys with a route", 10 * time.Second, paced(withRoute, false, false)},
	{"short-lived keys", 10 * time.Second, paced(finishedAt(2), true, false)},
	{"short-lived keys that are deleted", 10 * time.Second, paced(finishedAt(-1), true, true)},
}

func busyKeys(ctx context.Context, db *database, policy goferry.Retention, c suite.Config) (load.Request, error) {
	s, err := serve(ctx, db, sums(policy))
	return func(ctx context.Context, caller, _ int) error {
		_, err := s.Submit(ctx, fmt.Sprint(caller%c.Keys), rand.Text(), 1)
		return err
	}, err
}

type sumsDefinition = goferry.Definition[int, int, int]

func withMessages(d *sumsDefinition) {
	d.Views = append(d.Views, goferry.Subscription("nothing", func(context.Context, goferry.Entry[int]) error { return nil }))
	d.Messages = func(key string, n int) []goferry.Message[int, int] {
		return slices.Repeat([]goferry.Message[int, int]{{To: "to " + key}}, n)
	}
}

func withRoute(d *sumsDefinition) {
	d.Views = append(d.Views, goferry.Route("copy", "sums", func(e goferry.Entry[int]) []goferry.Send[int, int] {
		return slices.Repeat([]goferry.Send[int, int]{{To: "to " + e.Key, IfAccepted: []int{0}}}, e.Events[0])
	}))
}

func finishedAt(sum int) func(*sumsDefinition) {
	return func(d *sumsDefinition) { d.Finished = func(n int) bool { return n == sum } }
}

// paced is a load in which each caller submits two commands to a key every second, so that its rate does
// not depend on the machine. The margins of the horizon are shortened as if the period were 11 hours.
func paced(change func(*sumsDefinition), shortLived, deleted bool) func(context.Context, *database, goferry.Retention, suite.Config) (load.Request, error) {
	return func(ctx context.Context, db *database, policy goferry.Retention, c suite.Config) (load.Request, error) {
		d := sums(policy)
		change(&d)
		s, err := serve(context.WithValue(ctx, horizon.HurryKey{}, 4000), db, d)
		return func(ctx context.Context, caller, n int) (err error) {
			next, key := time.After(time.Second), fmt.Sprint(caller, "-", n)
			if !shortLived {
				key = fmt.Sprint(caller, "-", n%8)
			}
			for i := 0; i < 2 && err == nil; i++ {
				_, err = s.Submit(ctx, key, rand.Text(), 1)
			}
			if deleted && err == nil {
				err = s.Delete(ctx, key)
			}
			if !c.Quick {
				<-next
			}
			return err
		}, err
	}
}

func sums(policy goferry.Retention) sumsDefinition {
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

var retention = suite.Section{
	Name:   "retention",
	Page:   report.Readme,
	Rounds: 1,
	Suites: retentionSuites(sizeWorkloads()...),
	Summary: func(t *report.Tables, r suite.Result) {
		t.Row("bytes after ten periods, to those after two", r.Workload).Set(r.Database, r.Count(twoWindows, "growth"))
	},
}

var retentionThroughput = suite.Section{
	Name:        "retention-throughput",
	Unpublished: true,
	Rounds:      1,
	Suites:      retentionSuites(suite.Workload{Name: retentionCost, Contenders: []string{noRetention, oneWindow, twoWindows}}),
	Summary: func(t *report.Tables, r suite.Result) {
		for _, c := range r.Contenders[1:] {
			t.Row("throughput, to that with "+r.Contenders[0], c).Set(r.Database, r.Ratio(c))
		}
	},
}

func sizeWorkloads() (workloads []suite.Workload) {
	for _, l := range retentionLoads {
		workloads = append(workloads, suite.Workload{Name: l.name, Contenders: []string{twoWindows}})
	}
	return workloads
}

func retentionSuites(workloads ...suite.Workload) (suites []suite.Suite) {
	for _, e := range []engine{onSQLite, onPostgres, onMongoDB} {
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
		l := retentionLoads[slices.IndexFunc(retentionLoads, func(l retentionLoad) bool { return l.name == t.workload })]
		open, period = l.open, l.period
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
