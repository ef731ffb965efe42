package outbox

import (
	"cmp"
	"time"

	"github.com/goferry/goferry/schedule"
)

// Config has the limits of a pipeline. Zero means the default, and no number may be negative.
type Config struct {
	// MaxRows bounds the rows that wait in the outbox of one key. Default 1,000.
	MaxRows int
	// MaxBytes bounds their size as JSON, with their IDs. The record also holds the state and the window,
	// so leave room for those below the store's limit. Default 256 KiB.
	MaxBytes int
	// MaxRequest bounds the entries of one [Table].Insert and the IDs of one [Table].Find. A batch with more new rows
	// does not use the request of [Atomic]. Default 100.
	MaxRequest int

	// Window, if positive, detects duplicates without reading the rows: the record keeps the key's last
	// Window rows, or its last batch if that is larger. A duplicate that is older is applied again, so the
	// window must cover what all processes commit to the key while a call is retried. Every write of the
	// record rewrites it. By default there is no window.
	//
	// Stop all writers before you add or remove a Window. A commit without one erases the key's window, so
	// during a rolling deployment inputs are applied twice.
	Window int

	// WriteThrough stores a batch's state and rows in one transaction, if the table is a [Store] on SQLite,
	// PostgreSQL, MongoDB or Google Sheets, or a result of [Atomic]. A batch then takes one write. It still passes through
	// the outbox if rows are waiting there, if the store refuses the transaction, or if the table or its engine is wrapped.
	// Processes with and without it can share a key. Default false.
	WriteThrough bool

	// CacheBytes, if positive, saves the read of most batches that WriteThrough stores on PostgreSQL or through [Atomic], which
	// then take one round trip. It bounds the memory in which each table keeps the records that it has last written. 16 << 20
	// holds at least 25,000 keys with small states. A record above 1/128 of the bound is not kept. It has no effect on other
	// stores or without WriteThrough. Processes with and without it can share a key. By default there is no cache.
	//
	// No answer comes from the cache. The commit checks that the record is current and that the IDs are new. Otherwise,
	// or if the step rejects an input, the batch starts again with a read. So the step may run for a duplicate or on an old
	// state, and that result is discarded. After a duplicate, the key's next batch reads first. After another process's
	// commit, all batches of the table do, until eight writes to cached keys have met no other writer.
	//
	// With a cache, a broken connection meets a write instead of a read, so more failed calls have an unknown outcome.
	// The state of a deleted key stays in memory until it is evicted.
	//
	// If you edit a record with SQL, also set fence = nextval('goferry.fence'), with the name of your schema, or the cache
	// overwrites the edit. Stop the writers before TRUNCATE ... RESTART IDENTITY, which makes old fences valid again.
	// In a table of your own, give the edited record a new token.
	CacheBytes int

	// Retry is the schedule for failed commits and projections. The default makes ten retries, with
	// jittered pauses that grow from 10 to 200 ms.
	Retry schedule.Schedule

	_ struct{}
}

const defaultMaxBytes = 256 << 10

// withDefaults panics if a field is negative.
func (c Config) withDefaults() Config {
	switch {
	case c.MaxRows < 0:
		panic("outbox: Config.MaxRows is negative")
	case c.MaxBytes < 0:
		panic("outbox: Config.MaxBytes is negative")
	case c.MaxRequest < 0:
		panic("outbox: Config.MaxRequest is negative")
	case c.Window < 0:
		panic("outbox: Config.Window is negative")
	case c.CacheBytes < 0:
		panic("outbox: Config.CacheBytes is negative")
	}

	c.MaxRows = cmp.Or(c.MaxRows, 1000)
	c.MaxBytes = cmp.Or(c.MaxBytes, defaultMaxBytes)
	c.MaxRequest = cmp.Or(c.MaxRequest, 100)
	if c.Retry.IsZero() {
		c.Retry = schedule.Exponential(10 * time.Millisecond).Capped(200 * time.Millisecond).Jittered().And(schedule.Recurs(10))
	}
	return c
}
