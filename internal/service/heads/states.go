package heads

import "github.com/goferry/goferry/internal/envelope"

const (
	// maxStateBytes bounds the decoded states of each generation. They have a budget of their own, so that
	// they displace no heads.
	maxStateBytes = 8 << 20
	// minJSON is the smallest state that is worth a copy.
	minJSON = 256
)

// State is what the state of a head decodes to. Nothing else refers to its memory.
type State struct {
	Value any
	Bytes int // an estimate of that memory
}

// WantsState reports whether the next Put of key would probably keep a decoded state, and that would be
// used. That is unlikely unless this process has written the key before, and recently. c may be nil.
func (c *Cache) WantsState(key string, encoded envelope.JSON) bool {
	if c == nil || len(encoded) < minJSON {
		return false
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	const usualGrowth = 4

	return c.find(key) != nil && c.stateBytes+usualGrowth*len(encoded) <= maxStateBytes
}

// TakeState returns what encoded decodes to, if that is the last state of key. It does so only once, so
// the caller may modify the value. c may be nil.
func (c *Cache) TakeState(key string, encoded envelope.JSON) (value any, ok bool) {
	if c == nil || len(encoded) < minJSON {
		return nil, false
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	h := c.find(key)
	if h == nil {
		return nil, false
	}

	taken := h.decoded
	h.decoded = State{}

	if c.young[key] == h {
		c.stateBytes -= taken.Bytes
	}

	return taken.Value, taken.Value != nil && h.State == encoded
}
