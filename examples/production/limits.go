package main

import (
	"time"

	"github.com/goferry/goferry/ferry"
)

// deadline bounds each deposit. Keep it at or below the timeout of your clients.
const deadline = 5 * time.Second

// limits keep the outbox useful under overload. docs/lanes.md#overload-that-needs-a-setting derives them from the deadline.
var limits = ferry.Config{
	// What one wallet finishes in two fifths of the deadline: two batches, if each takes up to a second.
	// Raise it if your batches are faster, and a wallet can have more callers at once.
	MaxQueuedPerKey: 512,
	// What the database finishes in a fifth of the deadline. Lower it if yours manages fewer batches a second.
	MaxInFlight: 256,
	// An outbox that sets MaxInFlight works around stuck wallets only if it sets this too.
	StallAfter: 250 * time.Millisecond,
}
