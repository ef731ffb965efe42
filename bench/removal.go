package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/schedule"
)

// The contenders of the section removal, which both count keys per second.
const (
	writingKeys  = "writing"
	removingKeys = "removing"
)

const (
	removalCallers = 256
	// removalEntries is the number of entries in a round, however many keys have them.
	removalEntries = 5120
)

// entriesPerKey has the workloads of the section removal.
var entriesPerKey = map[string]int{"1 entry per key": 1, "2 entries per key": 2, "10 entries per key": 10}

var removal = suite.Section{
	Name:   "removal",
	Page:   report.Readme,
	Rounds: 3,
	Suites: removalOn(onSQLite, onPostgres, onMongoDB),
	Summary: func(t *report.Tables, r suite.Result) {
		t.Row("keys removed per second, to keys written", r.Workload).Set(r.Database, r.Ratio(removingKeys))
	},
}

func removalOn(engines ...engine) (suites []suite.Suite) {
	var workloads []suite.Workload
	for _, name := range []string{"1 entry per key", "2 entries per key", "10 entries per key"} {
		workloads = append(workloads, suite.Workload{Name: name, Contenders: []string{writingKeys, removingKeys}})
	}

	for _, e := range engines {
		suites = append(suites, e.suite(workloads, measureRemoval))
	}
	return suites
}

// measureRemoval fills an empty database with finished keys, and measures either that or their removal.
func measureRemoval(ctx context.Context, t trial) (_ load.Sample, err error) {
	db, err := t.open(0)
	if err != nil {
		return load.Sample{}, err
	}
	defer func() { err = errors.Join(err, db.close()) }()

	entries := entriesPerKey[t.workload]
	keys := removalEntries / entries
	if t.Quick {
		keys = 8
	}

	took, err := writeKeys(ctx, db, keys, entries)
	if err == nil && t.contender == removingKeys {
		took, err = removeKeys(ctx, db, keys)
	}
	return load.Sample{PerSecond: float64(keys) / took.Seconds()}, err
}

// writeKeys submits so many commands to each of so many new keys, and returns how long that took.
func writeKeys(ctx context.Context, db *database, keys, entries int) (time.Duration, error) {
	s, err := serve(ctx, db, sums(goferry.Retention{}))
	if err != nil {
		return 0, err
	}

	began := time.Now()
	var callers errgroup.Group
	callers.SetLimit(removalCallers)
	for key := range keys {
		callers.Go(func() error {
			for id := range entries {
				if _, err := s.Submit(ctx, fmt.Sprint(key), fmt.Sprint(id), 1); err != nil {
					return err
				}
			}
			return nil
		})
	}

	err = callers.Wait()
	return time.Since(began), err
}

// removeKeys waits until all keys have expired, and returns how long one pass takes to remove them.
func removeKeys(ctx context.Context, db *database, keys int) (time.Duration, error) {
	policy := goferry.Retention{Entries: time.Second, IDs: time.Second, Rate: 100_000_000}
	if err := schedule.Sleep(ctx, policy.IDs); err != nil {
		return 0, err
	}

	var examined atomic.Int64
	d := sums(policy)
	d.Finished = func(int) bool {
		examined.Add(1)
		return true
	}

	s, err := serve(ctx, db, d)
	began := time.Now()

	for err == nil {
		// The keys are listed only near the end, so that this does not slow the pass.
		if examined.Load() >= int64(keys) {
			remaining, err := s.ListKeys(ctx, "", "", 1)
			if err != nil || len(remaining) == 0 {
				return time.Since(began), err
			}
		}
		err = schedule.Sleep(ctx, 2*time.Millisecond)
	}
	return 0, err
}
