package main

import (
	"context"
	"fmt"
	"time"

	"github.com/goferry/goferry/backends/durable"
	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
	"github.com/goferry/goferry/outbox"
)

// The contender and the figures of the section idle-expiry.
const (
	idleRun = "Expire"

	idleTrips   = "round trips"
	idleSeconds = "seconds"
	idleRatio   = "time / baseline"
)

var keyCounts = map[string]int{"100000 keys": 100_000, "1000000 keys": 1_000_000}

// baselineKeys is the sample on which the baseline is timed. All keys would take an hour on MongoDB.
const baselineKeys = 2000

var idleExpiry = suite.Section{
	Name:   "idle-expiry",
	Page:   report.Readme,
	Rounds: 1,
	Suites: []suite.Suite{idleExpiryOn(onSQLite), idleExpiryOn(onPostgres), idleExpiryOn(onMongoDB)},
	Summary: func(t *report.Tables, r suite.Result) {
		row := t.Row(idleRun, r.Title())
		for _, figure := range []string{idleTrips, idleSeconds, idleRatio} {
			row.Set(figure, r.Count(idleRun, figure))
		}
	},
}

func idleExpiryOn(e engine) suite.Suite {
	workloads := []suite.Workload{
		{Name: "100000 keys", Contenders: []string{idleRun}},
		{Name: "1000000 keys", Contenders: []string{idleRun}},
	}

	return e.suite(workloads, func(ctx context.Context, t trial) (load.Sample, error) {
		keys := keyCounts[t.workload]
		if t.Quick {
			keys = 100
		}

		db, err := t.open(0)
		if err != nil {
			return load.Sample{}, err
		}
		if err := outbox.OnEngine[numberedRow](db.Kind("bench")).CreateIndex(ctx); err != nil {
			return load.Sample{}, err
		}
		if err := db.addShortKeys(keys); err != nil {
			return load.Sample{}, err
		}
		return measureIdleExpiry(ctx, db, keys)
	})
}

func measureIdleExpiry(ctx context.Context, db *database, keys int) (load.Sample, error) {
	trips := db.trips
	if trips == nil {
		trips = func() int64 { return 0 }
	}

	seen := 0
	before, began := trips(), time.Now()
	_, err := outbox.OnEngine[numberedRow](db.Kind("bench")).Expire(ctx, func(string, outbox.Entry[numberedRow]) bool {
		seen++
		return false
	})
	if err != nil {
		return load.Sample{}, err
	}
	if seen != keys {
		return load.Sample{}, fmt.Errorf("the expiry has seen %d of %d keys", seen, keys)
	}

	seconds := time.Since(began).Seconds()
	figures := map[string]float64{idleTrips: float64(trips() - before), idleSeconds: seconds}

	perKey, err := timePagePerKey(ctx, db.Kind("bench"), min(keys, baselineKeys))
	figures[idleRatio] = seconds / (perKey.Seconds() * float64(keys))
	return load.Sample{PerSecond: float64(keys) / seconds, Counts: figures}, err
}

// timePagePerKey reads the oldest row of the first n keys, which must exist, and returns the time per key.
func timePagePerKey(ctx context.Context, e durable.Engine, n int) (time.Duration, error) {
	store := outbox.OnEngine[numberedRow](e)

	began := time.Now()
	for from, read := "", 0; read < n; {
		keys, next, err := e.List(ctx, durable.AllKeys, from)
		if err != nil {
			return 0, err
		}

		for _, key := range keys[:min(len(keys), n-read)] {
			if _, _, err := store.Page(ctx, key, outbox.PageQuery{Size: 1}); err != nil {
				return 0, err
			}
			read++
		}
		from = next
	}
	return time.Since(began) / time.Duration(n), nil
}
