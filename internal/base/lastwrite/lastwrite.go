// Package lastwrite caches what a process has last written to each key, and decides whether the key's next batch should
// start from that instead of a read: see fold.FoldWrite.Guess.
//
// A wrong guess costs about as much as a right one saves. So a key guesses unless a guess would have been wrong for its
// last write.
package lastwrite

import "strings"

// MinEntries is how many entries a generation holds at least. An entry that is too large for that is not cached, so that a
// few large values cannot displace all others.
const MinEntries = 64

// CalmWrites is how many writes [Cache.Calm] looks back, unless they are [Write].InRounds.
const CalmWrites = 8

// maxUntilCalm bounds the wait of [Write].InRounds, so that a cache soon returns after the other writers have gone.
const maxUntilCalm = 256

// Write describes a write that has succeeded. F is the type of the store's fences.
type Write[F comparable, V any] struct {
	Value V
	Bytes int // An estimate of the memory of the entry, with its key.

	// Replaced is the fence that the key had before the write, and Fence the one that it has now.
	Replaced, Fence F

	// NeededRead says that a guess would have failed even with the right fence, as it does for a duplicate.
	NeededRead bool

	// InRounds says that processes take turns with many keys at once. One turn can then have more than CalmWrites writes
	// that meet no other writer. So each write that does meet one adds CalmWrites to the wait, instead of restarting it.
	InRounds bool
}

// Cache is a bounded cache of values, by key. The zero value is empty. It is not safe for concurrent use.
//
// It keeps two maps, the young and the old generation. Put adds to the young one. When that is full, it becomes the old
// one, and the previous old generation is dropped. A key is in at most one of the two.
type Cache[F comparable, V any] struct {
	young, old map[string]*entry[F, V]
	youngBytes int
	generation uint64
	untilCalm  int
}

type entry[F comparable, V any] struct {
	key   string // A copy, because a caller's key may be a part of a large request.
	value V
	bytes int
	fence F

	// usable says whether Take may return the value. An unusable entry stays for the next Put, which needs its fence.
	usable bool
}

// Put caches a write to key. Each of the two generations may grow to generationBytes.
//
// If another process has written the key since the last Put, it will probably do so again. Take then does not return
// this value, nor does it if the write has needed its read.
func (c *Cache[F, V]) Put(key string, write Write[F, V], generationBytes int) {
	last := c.find(key)
	hasOtherWriter := last != nil && last.fence != write.Replaced

	switch {
	case hasOtherWriter && write.InRounds:
		c.untilCalm = min(c.untilCalm+CalmWrites, maxUntilCalm)
	case hasOtherWriter:
		c.untilCalm = CalmWrites
	case last != nil && c.untilCalm > 0:
		c.untilCalm--
	}

	c.Forget(key)
	if write.Bytes > generationBytes/MinEntries {
		return
	}
	if c.young == nil || c.youngBytes+write.Bytes > generationBytes {
		c.startGeneration()
	}

	if last == nil {
		last = &entry[F, V]{key: strings.Clone(key)}
	}
	*last = entry[F, V]{
		key:    last.key,
		value:  write.Value,
		bytes:  write.Bytes,
		fence:  write.Fence,
		usable: !hasOtherWriter && !write.NeededRead,
	}
	c.young[last.key] = last
	c.youngBytes += write.Bytes
}

// Take returns the value of key if a batch should start from it. It returns each value only once, so that the batch
// after a failed commit reads the store.
func (c *Cache[F, V]) Take(key string) (value V, ok bool) {
	e := c.find(key)
	if e == nil || !e.usable {
		return value, false
	}

	e.usable = false
	return e.value, true
}

// Calm reports whether none of the latest writes to cached keys has followed that of another process. If requests go to
// random processes, a key's own last write says nothing about its next, and at least half of what Take returns is stale.
func (c *Cache[F, V]) Calm() bool { return c.untilCalm == 0 }

// Peek returns the cached value of key, whether or not Take would. It returns nil if there is none. The next
// Put of key overwrites the target.
func (c *Cache[F, V]) Peek(key string) *V {
	e := c.find(key)
	if e == nil {
		return nil
	}
	return &e.value
}

// Forget removes the entry of key, if there is one.
func (c *Cache[F, V]) Forget(key string) {
	e := c.young[key]
	if e == nil {
		delete(c.old, key)
		return
	}

	c.youngBytes -= e.bytes
	delete(c.young, key)
}

// Generation returns the number of the young generation.
func (c *Cache[F, V]) Generation() uint64 { return c.generation }

func (c *Cache[F, V]) startGeneration() {
	c.old = c.young
	c.young = map[string]*entry[F, V]{}
	c.youngBytes = 0
	c.generation++
}

func (c *Cache[F, V]) find(key string) *entry[F, V] {
	e := c.young[key]
	if e == nil {
		return c.old[key]
	}
	return e
}
