package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry"
	"github.com/goferry/goferry/backends/faults"
	"github.com/goferry/goferry/backends/sqlite"
	"github.com/goferry/goferry/ferry"
)

type wallets = goferry.Service[int, int, int]

// Each process has 300 callers on one wallet, which fill its batches, and loses the reply to every other commit.
func TestFullBatchesThroughLostReplies(t *testing.T) {
	t.Parallel()

	for _, processes := range []int{1, 3} {
		t.Run(fmt.Sprint(processes, " processes"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var fullBatches atomic.Int64
				services := openWithLostReplies(t, processes, &fullBatches)

				results := make([]goferry.Result[int], 300*processes)
				var callers sync.WaitGroup
				for n := range results {
					callers.Go(func() {
						time.Sleep(time.Duration(n)) // The first call of each process is slow enough for the others to queue.

						var err error
						results[n], err = services[n%processes].Submit(t.Context(), "alice", fmt.Sprint(n), centsOf(n))
						if _, rejected := errors.AsType[goferry.Rejection](err); err != nil && !rejected {
							t.Errorf("command %d: %v", n, err)
						}
					})
				}
				callers.Wait()

				if fullBatches.Load() == 0 {
					t.Error("no batch was full")
				}
				wantSerial(t, services[0], results)
			})
		})
	}
}

// centsOf returns the nth command. Withdrawals outweigh deposits, so that the order decides which are rejected.
func centsOf(n int) int { return n%7 - 4 }

// openWithLostReplies opens the service of main.go in so many processes on one file.
func openWithLostReplies(t *testing.T, processes int, fullBatches *atomic.Int64) (services []*wallets) {
	db, err := sqlite.Open(t.Context(), filepath.Join(t.TempDir(), "wallets.db"), sqlite.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })

	definition := goferry.Define("wallet", decide, evolve)
	definition.Lanes.Observer.BatchEnded = func(_ context.Context, batch ferry.Batch, _ error) {
		if batch.Size == 256 {
			fullBatches.Add(1)
		}
	}
	commits := faults.Mix{Lost: faults.Rate{N: 1, M: 2}, Latency: faults.Latency{Min: time.Millisecond, Max: 2 * time.Millisecond}}

	for range processes {
		service, err := goferry.Open(t.Context(), goferry.WithFaults(db, faults.New(faults.Plan{Commit: commits})), definition)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { service.Close(context.Background()) })
		services = append(services, service)
	}
	return services
}

// wantSerial applies the commands one at a time, in the order of the log, and compares the results and the state.
func wantSerial(t *testing.T, service *wallets, results []goferry.Result[int]) {
	byOffset := map[int64]int{}
	for n, result := range results {
		byOffset[result.Offset] = n
	}

	balance := 0
	for offset := range int64(len(results)) {
		n, found := byOffset[offset]
		accepted := balance+centsOf(n) >= 0
		if !found || accepted != (results[n].Rejection == "") {
			t.Fatalf("offset %d, with a balance of %d: got %+v (found: %t)", offset, balance, results[n], found)
		}
		if accepted {
			balance += centsOf(n)
		}
	}

	state, entries, err := service.State(t.Context(), "alice")
	if err != nil || state != balance || entries != int64(len(results)) {
		t.Errorf("got the balance %d after %d entries and %v, want %d after %d", state, entries, err, balance, len(results))
	}
}
