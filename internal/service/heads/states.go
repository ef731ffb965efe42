package heads

import "github.com/goferry/goferry/internal/service/envelope"

const (
	// maxStateBytes bounds the total size of the decoded states in each generation of a [Cache]. Decoded states have a
	// budget of their own so that they displace no heads, since each cached head saves a round trip.
	maxStateBytes = 8 << 20
	// minJSON is the length of the shortest JSON whose decoding costs enough to be worth a copy.
	minJSON = 256
	// decodedSizeFactor is how many times larger than its JSON a decoded state is expected to be.
	decodedSizeFactor = 4
)

// State is a decoded copy of the state of a head, which saves the next commit its decoding. Nothing else refers to
// its memory: see internal/service/DESIGN.md#caches-and-hints.
type State struct {
	Value any
	Bytes int // an estimate of the memory of Value
}

// WantsState reports whether it is worth copying a state for the next Put of key. The parameter encoded is the JSON of
// that state. The state must not be tiny, and its estimated size must fit into maxStateBytes. The key must also be
// cached already: unless this process has written the key recently, the copy would hardly be used. c may be nil.
func (c *Cache) WantsState(key string, encoded envelope.JSON) bool {
	if c == nil || len(encoded) < minJSON {
		return false
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	writtenRecently := c.heads.Peek(key) != nil
	fits := c.stateBytes+decodedSizeFactor*len(encoded) <= maxStateBytes
	return writtenRecently && fits
}

// TakeState returns the cached state of key, if the JSON of that state equals the parameter encoded. It removes the
// state from the cache, even if the JSON differs, so the caller may modify the value. c may be nil.
func (c *Cache) TakeState(key string, encoded envelope.JSON) (value any, ok bool) {
	if c == nil || len(encoded) < minJSON {
		return nil, false
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	taken := c.removeStateLocked(key)
	return taken.Value, taken.Value != nil && c.heads.Peek(key).State == encoded
}

// addStateLocked adds decoded to the head of key that was just put, if there is room. The caller must hold c.mu.
func (c *Cache) addStateLocked(key string, decoded State) {
	h := c.heads.Peek(key)
	if h == nil || c.stateBytes+decoded.Bytes > maxStateBytes {
		return
	}

	h.decoded = decoded
	h.generation = c.heads.Generation()
	c.stateBytes += decoded.Bytes
}

// removeStateLocked removes and returns the decoded state of key, which is zero if it has none. The caller must hold c.mu.
func (c *Cache) removeStateLocked(key string) State {
	h := c.heads.Peek(key)
	if h == nil {
		return State{}
	}

	removed := h.decoded
	h.decoded = State{}
	if h.generation == c.heads.Generation() { // Only the young generation is counted.
		c.stateBytes -= removed.Bytes
	}
	return removed
}
