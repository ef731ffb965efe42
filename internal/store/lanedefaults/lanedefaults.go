// Package lanedefaults has the settings that goferry.Open and outbox.Open give their lanes.
package lanedefaults

import (
	"cmp"
	"time"

	"github.com/goferry/goferry/ferry"
)

// ForAnyStore returns c for lanes that by default pass on no context values.
func ForAnyStore(c ferry.Config) ferry.Config {
	if c.Values == nil {
		// A batch mixes the requests of many callers, so it gets the context values of none of them.
		c.Values = ferry.NoValues
	}
	return c
}

// ForBundledStore is [ForAnyStore] for a store that bounds its own requests.
func ForBundledStore(c ferry.Config) ferry.Config {
	if c.MaxInFlight == 0 {
		c.MaxInFlight = 256 // Stores group the commits of many keys.

		// A batch that has run for StallAfter gives up its concurrency slot, so more than MaxInFlight batches can run
		// at once. A user who sets MaxInFlight may rely on it to protect the store, so StallAfter gets a default only
		// if MaxInFlight does too.
		c.StallAfter = cmp.Or(c.StallAfter, 250*time.Millisecond)
	}
	return ForAnyStore(c)
}

// WithGathering returns c for a store that has this bundled.Traits.GatherBelow.
func WithGathering(c ferry.Config, below time.Duration) ferry.Config {
	c.GatherBelow = cmp.Or(c.GatherBelow, below)
	return c
}
