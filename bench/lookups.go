package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/loaders"
	"github.com/goferry/goferry/bench/internal/report"
	"github.com/goferry/goferry/bench/internal/suite"
)

var lookups = simulated("lookups", 400*time.Millisecond, summarizeLookups,
	lookingUp("a lone caller", 1, func(ctx context.Context, from []loaders.Load) error { return loadChecked(ctx, from[0], 1) }),
	lookingUp("1,000 callers, 1,000 keys", 1, loadMany(1000, 1000)),
	lookingUp("1,000 callers, 10 keys", 1, loadMany(1000, 10)),
	lookingUp("50 posts, 500 comments", 3, loadTree),
)

// query makes the lookups of one request. It gets a function for each table of the store.
type query func(ctx context.Context, from []loaders.Load) error

// lookingUp runs one query after another, on a store with so many tables whose multi-gets take a millisecond.
func lookingUp(name string, tables int, run query) simulation {
	workload := suite.Workload{Name: name}
	for _, c := range loaders.All {
		workload.Contenders = append(workload.Contenders, c.Name)
	}

	return simulation{workload, func(ctx context.Context, w load.Window, contender int) (load.Sample, error) {
		var calls atomic.Int64
		open := make([]loaders.Loader, tables)
		for i := range open {
			open[i] = loaders.All[contender].Open(countedFetch(&calls))
			defer open[i].Close()
		}

		requests := 0
		from := make([]loaders.Load, tables)
		request := func(ctx context.Context, _, _ int) error {
			requests++
			for i, l := range open {
				from[i] = l.ForRequest()
			}
			return run(ctx, from)
		}

		before := allocations()
		sample, err := load.Run(ctx, w, load.Group{Callers: 1, Request: request})
		if err != nil {
			return sample, err
		}

		sample.Counts["calls"] = float64(calls.Load()) / float64(requests)
		sample.Counts["allocations"] = float64(allocations()-before) / float64(requests)
		return sample, nil
	}}
}

// countedFetch returns a multi-get in which the value of a key is its negation.
func countedFetch(calls *atomic.Int64) loaders.Fetch {
	return func(keys []int) map[int]int {
		calls.Add(1)
		time.Sleep(time.Millisecond)

		values := make(map[int]int, len(keys))
		for _, key := range keys {
			values[key] = -key
		}
		return values
	}
}

// loadChecked fails unless it gets the value of key.
func loadChecked(ctx context.Context, from loaders.Load, key int) error {
	value, err := from(ctx, key)
	if err == nil && value != -key {
		return fmt.Errorf("got %d as the value of %d", value, key)
	}
	return err
}

// loadMany returns a query in which each caller looks up one of the keys.
func loadMany(callers, keys int) query {
	return func(ctx context.Context, from []loaders.Load) error {
		var all errgroup.Group
		for caller := range callers {
			all.Go(func() error { return loadChecked(ctx, from[0], 1+caller%keys) })
		}
		return all.Wait()
	}
}

// loadTree resolves a GraphQL query with a goroutine for each field: 50 posts, the author and the ten comments of each,
// and the author of each comment. There are 80 authors.
func loadTree(ctx context.Context, from []loaders.Load) error {
	const authors = 80
	posts, commentsOfPosts, users := from[0], from[1], from[2]

	var all errgroup.Group
	resolve := func(from loaders.Load, key int, children func()) {
		all.Go(func() error {
			defer children()
			return loadChecked(ctx, from, key)
		})
	}
	leaf := func() {}

	for post := 1; post <= 50; post++ {
		resolve(posts, post, func() {
			resolve(users, post, leaf)
			resolve(commentsOfPosts, post, func() {
				for comment := range 10 {
					resolve(users, 1+(10*post+comment)%authors, leaf)
				}
			})
		})
	}
	return all.Wait()
}

// summarizeLookups shows the calls, the allocations and the median time of a request.
func summarizeLookups(t *report.Tables, r suite.Result) {
	for _, c := range r.Contenders {
		t.Row("calls", r.Workload).Set(c, r.Count(c, "calls"))
		t.Row("allocations", r.Workload).Set(c, r.Count(c, "allocations"))
		t.Row("ms", r.Workload).Set(c, r.P50(c))
	}
}
