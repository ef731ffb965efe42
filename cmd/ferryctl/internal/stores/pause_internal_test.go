package stores

import (
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

// In virtual time, a command makes 40 writes of 10 ms.
func TestOnlySQLitePauses(t *testing.T) {
	t.Parallel()

	const longestPoll = 100 * time.Millisecond
	for scheme, want := range map[string]int{"sqlite": 2, "postgres": 0, "mongodb": 0, "etcd": 0} {
		assert.RunInBubble(t, scheme, func(t *testing.T) {
			pause := pauseFor(scheme)

			gaps := 0
			for range 40 {
				time.Sleep(10 * time.Millisecond)
				written := time.Now()

				pause(t.Context())
				if time.Since(written) > longestPoll {
					gaps++
				}
			}

			assert.Equal(t, gaps, want)
		})
	}
}
