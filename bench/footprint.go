package main

import (
	"context"
	"fmt"
	"runtime"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/goferry/goferry/bench/internal/load"
	"github.com/goferry/goferry/bench/internal/peer"
	"github.com/goferry/goferry/bench/internal/report"
)

const footprintText = `Heap and stack retained per idle key, after one Submit and garbage collection.
`

func footprint(r *results, s scale) error {
	r.Text(footprintText)
	keys := load.Keys(s.some(100_000))
	var rows [][]string
	for _, p := range peer.All {
		// The first keys do not count: the runtime keeps the stacks of goroutines that have ended, and
		// later ones use them again.
		if _, _, err := left(p, keys[:len(keys)/100]); err != nil {
			return fmt.Errorf("%s: %w", p.Name, err)
		}
		bytes, goroutines, err := left(p, keys)
		if err != nil {
			return fmt.Errorf("%s: %w", p.Name, err)
		}
		rows = append(rows, []string{p.Name, report.Number(bytes / float64(len(keys))), report.Number(goroutines / float64(len(keys)))})
	}
	r.Table("", []string{"", "bytes/key", "goroutines/key"}, rows)
	return nil
}

// left returns the bytes and goroutines that p keeps when each key has been submitted once.
func left(p peer.Peer, keys []string) (bytes, goroutines float64, err error) {
	bytesBefore, goroutinesBefore := inUse()
	carrier := p.Open((&load.Store{}).Call, 0)
	defer carrier.Close()
	callers, ctx := errgroup.WithContext(context.Background())
	callers.SetLimit(64)
	for _, key := range keys {
		callers.Go(func() error {
			_, err := carrier.Submit(ctx, peer.Entry{Key: key})
			return err
		})
	}
	if err := callers.Wait(); err != nil {
		return 0, 0, err
	}
	for range 50 { // Half a second for goroutines to end that are no longer needed.
		if runtime.NumGoroutine() <= int(goroutinesBefore) {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	bytes, goroutines = inUse()
	return max(bytes-bytesBefore, 0), goroutines - goroutinesBefore, nil
}

// inUse returns the bytes and goroutines that are in use after garbage collection.
func inUse() (bytes, goroutines float64) {
	runtime.GC()
	runtime.GC() // A sync.Pool drops its contents with the second collection.
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc + m.StackInuse), float64(runtime.NumGoroutine())
}
