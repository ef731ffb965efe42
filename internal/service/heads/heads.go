// Package heads remembers the logs that a process has committed, so that the next command for a key
// need not begin with a read. A remembered head may be stale: see fold.FoldWrite.Guess.
package heads

import (
	"sync"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/envelope"
)

const (
	// maxBytes bounds each of the two generations, and so half of the cache.
	maxBytes = 8 << 20
	// maxHead keeps a few large states from displacing all others.
	maxHead = maxBytes / 64
	// overhead estimates the memory of a head and of a checkpoint, without their text.
	overhead, markOverhead = 200, 80
)

// Cache is a bounded cache of heads. The zero value is empty. It is safe for concurrent use.
type Cache struct {
	mu         sync.Mutex
	young, old map[string]*head // guarded by mu
	bytes      int              // guarded by mu; of young
	stateBytes int              // guarded by mu; of the decoded states in young
}

type head struct {
	envelope.Head
	first, length int64
	fence         backends.Fence
	marks         []backends.Mark
	usable        bool
	decoded       State // until it is taken
}

func (h *head) size(key string) int {
	return overhead + len(key) + len(h.State) + markOverhead*len(h.marks)
}

// Take returns the log of key as if it had none of ids. It returns each log only once, so the call
// after a failed commit reads.
func (c *Cache) Take(key string, ids []string) (log envelope.Log, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.find(key)
	if h == nil || !h.usable {
		return log, false
	}
	h.usable = false
	log = backends.NewLog[envelope.Head, string, *envelope.Entry](h.Head, h.length, h.fence, h.marks, ids, nil)
	log.First = h.first
	return log, true
}

// Put remembers the result of a commit that replaced the fence read. If another process has written
// the key since the last Put, it will probably do so again, and Take returns nothing. decoded may be zero.
func (c *Cache) Put(key string, read backends.Fence, stored envelope.Log, decoded State) {
	h := &head{stored.State, stored.First, stored.Len, stored.Fence, stored.Marks, true, State{}}
	if h.size(key) > maxHead {
		c.Forget(key)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if last := c.find(key); last != nil {
		h.usable = last.fence == read
		c.remove(key)
	}
	if c.young == nil || c.bytes+h.size(key) > maxBytes {
		c.old, c.young, c.bytes, c.stateBytes = c.young, map[string]*head{}, 0, 0
	}
	if c.stateBytes+decoded.Bytes <= maxStateBytes {
		h.decoded = decoded
		c.stateBytes += decoded.Bytes
	}
	c.young[key] = h
	c.bytes += h.size(key)
}

// Forget removes the head of key. c may be nil.
func (c *Cache) Forget(key string) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(key)
}

func (c *Cache) find(key string) *head {
	if h := c.young[key]; h != nil {
		return h
	}
	return c.old[key]
}

func (c *Cache) remove(key string) {
	if h := c.young[key]; h != nil {
		c.bytes -= h.size(key)
		c.stateBytes -= h.decoded.Bytes
		delete(c.young, key)
	} else {
		delete(c.old, key)
	}
}
