package stores

import (
	"sync"
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

// In virtual time, goroutines that are out of step make writes of 10 ms.
func TestOnlySQLitePausesAndAllGoroutinesTogether(t *testing.T) {
	t.Parallel()

	const longestPoll = 100 * time.Millisecond
	for scheme, want := range map[string]int{"sqlite": 2, "postgres": 0, "mongodb": 0, "etcd": 0} {
		assert.RunInBubble(t, scheme, func(t *testing.T) {
			pause := pauseFor(scheme)

			var mu sync.Mutex
			lastWrite := time.Now()
			gaps := 0
			write := func() {
				time.Sleep(10 * time.Millisecond)

				mu.Lock()
				defer mu.Unlock()
				if time.Since(lastWrite) > longestPoll {
					gaps++
				}
				lastWrite = time.Now()
			}

			var writers sync.WaitGroup
			for range 8 {
				writers.Go(func() {
					for range 40 {
						write()
						pause(t.Context())
					}
				})
				time.Sleep(time.Millisecond)
			}
			writers.Wait()

			assert.Equal(t, gaps, want)
		})
	}
}
