package s3

import (
	"container/list"
	"sync"
)

// cache keeps the most recently used values within a limit of bytes. The values are never modified.
type cache[V any] struct {
	limit int

	mu      sync.Mutex
	entries map[string]*list.Element // guarded by mu
	byUse   list.List                // guarded by mu; of cached[V], the latest first
	size    int                      // guarded by mu
}

type cached[V any] struct {
	name  string
	value V
	size  int
}

// entryBytes is about what an entry takes besides its name and the contents of its value.
const entryBytes = 400

func newCache[V any](limit int) *cache[V] {
	return &cache[V]{limit: limit, entries: map[string]*list.Element{}}
}

// get returns the zero value if there is none.
func (c *cache[V]) get(name string) (value V) {
	c.mu.Lock()
	defer c.mu.Unlock()

	element, found := c.entries[name]
	if !found {
		return value
	}

	c.byUse.MoveToFront(element)
	return element.Value.(cached[V]).value
}

func (c *cache[V]) put(name string, value V, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.removeLocked(name)

	entry := cached[V]{name: name, value: value, size: size + len(name) + entryBytes}
	if entry.size > c.limit {
		return
	}
	c.entries[name] = c.byUse.PushFront(entry)
	c.size += entry.size

	for c.size > c.limit {
		c.removeLocked(c.byUse.Back().Value.(cached[V]).name)
	}
}

func (c *cache[V]) removeLocked(name string) {
	element, found := c.entries[name]
	if !found {
		return
	}

	delete(c.entries, name)
	c.size -= c.byUse.Remove(element).(cached[V]).size
}
