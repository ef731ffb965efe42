package stores

import (
	"context"
	"sync"
	"time"

	"github.com/goferry/goferry/schedule"
)

// turnLength is how long a command writes to an SQLite file, and how long it then pauses. A process that waits for the
// file's lock polls at least every 100 ms, so it finds the lock free during the next pause.
const turnLength = 150 * time.Millisecond

// pauseFor returns Store.Pause for a store with this scheme.
//
// A pause after every write would not help a command with several goroutines, because each would write while the others
// sleep. So the pause is shared, and ends at the same time for all of them.
func pauseFor(scheme string) func(context.Context) {
	if scheme != "sqlite" {
		return func(context.Context) {}
	}

	var mu sync.Mutex
	turnStart := time.Now() // guarded by mu; in the future during a pause

	return func(ctx context.Context) {
		mu.Lock()
		if time.Since(turnStart) >= turnLength {
			turnStart = time.Now().Add(turnLength)
		}
		remaining := time.Until(turnStart)
		mu.Unlock()

		schedule.Sleep(ctx, remaining) // If ctx ends, the command's next request reports it.
	}
}
