// Package enginetraits declares the traits of package bundled. They are apart from it so that package durable, which bundled
// imports, can read them too.
package enginetraits

import "time"

// Traits are the facts about an engine by which outboxes and services choose how to use it. They never change.
type Traits struct {
	// GatherBelow is the default of ferry.Config.GatherBelow for outboxes and services on the engine. It is zero unless
	// the engine is known to take larger batches. That of etcd is not: see ferry/DESIGN.md#gathering.
	GatherBelow time.Duration

	// ChecksUnread says that the engine makes up for the skipped read of a log, which hint.Commit.Unread announces. If the
	// log already has one of the commit's IDs, or other writers are taking turns on the key, the commit fails with a
	// conflict. That does not affect the other commits in the same transaction.
	ChecksUnread bool

	// MayRepeatFences says that the engine can lose a write, and then issue the same fence for another, while its callers
	// keep running. No commit may then skip its read: one from a cached state would pass the check of that fence, and bring
	// the lost state back without its rows or entries.
	MayRepeatFences bool

	// HasRounds says that the configuration of a [RoundEngine] lets JoinRound return a place.
	HasRounds bool

	// SharesExpiry says that concurrent calls of Identities, ExpireLog and DeleteLog for short logs share round trips, as
	// commits do. Retention can then visit many short logs at once without using up its connections.
	//
	// SQLite has a single writer, so its commits would wait for the cleanups of all those logs.
	SharesExpiry bool

	// FinishesScrubs says that the engine is a durable.Scrubber that scrubs by itself, also after a restart, once Scrub has
	// failed with [ErrScrubPending], or a write has had a context from hint.WithErasing.
	FinishesScrubs bool

	// SweepPause is set if the engine's requests count towards a small quota. It is the shortest pause between two listings
	// of pending keys that leaves the quota to the writers. The listings of durable's stores of records report it to their
	// sweeper, as the default of projected.Sweeper.Every.
	SweepPause time.Duration

	// KeysAtOnce is set if the engine's reads are slow and hold no connection that writers wait for. An expiry of rows
	// then reads so many keys concurrently.
	KeysAtOnce int
}

// Engine is an engine that has traits.
type Engine interface {
	Traits() Traits
}
