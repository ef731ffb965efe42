// Package heads caches the heads of the logs that a process has committed, so that the next command for a key
// need not begin with a read. A head is a log's state, length, fence and checkpoints, without its entries.
//
// A cached head may be stale. It must only lead to a commit, which checks the fence and the IDs, and never directly
// to a result: see fold.FoldWrite.Guess and internal/service/DESIGN.md#caches-and-hints.
package heads

import (
	"math"
	"sync"
	"sync/atomic"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/base/lastwrite"
	"github.com/goferry/goferry/internal/service/envelope"
)

const (
	// maxBytes bounds the total size of the heads in each of the two generations of a [lastwrite.Cache].
	maxBytes = 8 << 20
	// headOverhead estimates the memory of a head, without its key, its state and its checkpoints.
	headOverhead = 200
	// checkpointOverhead estimates the memory of one checkpoint.
	checkpointOverhead = 80
)

// AnyEpoch lets [Cache.Take] return a head however new it is.
const AnyEpoch uint64 = math.MaxUint64

// Cache is a bounded cache of heads, by key. The zero value is empty. It is safe for concurrent use.
type Cache struct {
	epoch atomic.Uint64 // the number of calls of Put

	mu         sync.Mutex
	heads      lastwrite.Cache[backends.Fence, head] // guarded by mu
	stateBytes int                                   // guarded by mu; the size of the decoded states in the young generation
}

// head is the last commit of this process to one key. Cache.mu guards it.
type head struct {
	envelope.Head
	first, length int64
	fence         backends.Fence
	marks         []backends.Mark
	epoch         uint64 // at least 1; see Cache.Epoch

	decoded    State  // zero if there is no copy of the decoded state, or if it has been taken
	generation uint64 // the generation towards whose budget decoded counts
}

// size estimates the memory of h and its key, without the decoded state.
func (h *head) size(key string) int {
	return headOverhead + len(key) + len(h.State) + checkpointOverhead*len(h.marks)
}

// Epoch returns the epoch of the newest head. Every head that is put afterwards gets a greater one, so a head of this
// or an earlier epoch was committed before the call. No head has the epoch 0. c may be nil.
func (c *Cache) Epoch() uint64 {
	if c == nil {
		return 0
	}
	return c.epoch.Load()
}

// Take returns the cached log of key, as if a read had found none of ids, unless its epoch is above maxEpoch. It
// returns each head only once, so that the attempt after a failed commit reads the store.
func (c *Cache) Take(key string, ids []string, maxEpoch uint64) (log envelope.Log, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	cached := c.heads.Peek(key)
	if cached == nil || cached.epoch > maxEpoch {
		return log, false
	}
	h, ok := c.heads.Take(key)
	if !ok {
		return log, false
	}

	log = backends.NewLog[envelope.Head, string, *envelope.Entry](h.Head, h.length, h.fence, h.marks, ids, nil)
	log.First = h.first
	return log, true
}

// Put caches the head of the log that a commit has stored. The parameter read is the fence that the commit has
// replaced. decoded is a private copy of the log's state, or the zero value.
//
// If another process has written the key since the last Put, it will probably do so again. Take then does not
// return this head.
func (c *Cache) Put(key string, read backends.Fence, stored envelope.Log, decoded State) {
	h := head{
		Head:   stored.State,
		first:  stored.First,
		length: stored.Len,
		fence:  stored.Fence,
		marks:  stored.Marks,
		epoch:  c.epoch.Add(1),
	}
	write := lastwrite.Write[backends.Fence, head]{Value: h, Bytes: h.size(key), Replaced: read, Fence: stored.Fence}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.removeStateLocked(key)
	generation := c.heads.Generation()
	c.heads.Put(key, write, maxBytes)
	if c.heads.Generation() != generation {
		c.stateBytes = 0
	}
	c.addStateLocked(key, decoded)
}

// Forget removes the head of key. c may be nil.
func (c *Cache) Forget(key string) {
	if c == nil {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.removeStateLocked(key)
	c.heads.Forget(key)
}
