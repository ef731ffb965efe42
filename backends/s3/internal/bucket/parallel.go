package bucket

import (
	"sync/atomic"

	"github.com/sourcegraph/conc/pool"
)

// AtOnce is how many requests one operation sends concurrently.
const AtOnce = 32

// Map calls f for the items concurrently, and returns the results in their order. After the first error, which it
// returns, it starts no further call. It does not cancel the running ones, whose writes would then be in doubt.
func Map[T, R any](items []T, f func(T) (R, error)) (results []R, err error) {
	results = make([]R, len(items))

	var failed atomic.Bool
	calls := pool.New().WithMaxGoroutines(AtOnce).WithErrors().WithFirstError()
	for i, item := range items {
		calls.Go(func() (err error) {
			if failed.Load() {
				return nil
			}

			results[i], err = f(item)
			if err != nil {
				failed.Store(true)
			}
			return err
		})
	}
	return results, calls.Wait()
}

// Each is [Map] for a function without a result.
func Each[T any](items []T, f func(T) error) error {
	_, err := Map(items, func(item T) (struct{}, error) { return struct{}{}, f(item) })
	return err
}
