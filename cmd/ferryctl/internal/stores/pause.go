package stores

import (
	"context"
	"time"

	"github.com/goferry/goferry/schedule"
)

// turnLength is how long a command writes to an SQLite file, and how long it then pauses. A process that waits for the
// file's lock polls at least every 100 ms, so it finds the lock free during the next pause.
const turnLength = 150 * time.Millisecond

// pauseFor returns Store.Pause for a store with this scheme.
func pauseFor(scheme string) func(context.Context) {
	if scheme != "sqlite" {
		return func(context.Context) {}
	}

	turnStart := time.Now()
	return func(ctx context.Context) {
		if time.Since(turnStart) >= turnLength {
			schedule.Sleep(ctx, turnLength) // If ctx ends, the command's next request reports it.
			turnStart = time.Now()
		}
	}
}
