package heads

import (
	"fmt"
	"testing"

	"github.com/goferry/goferry/internal/assert"
)

func TestAStateIsTakenOnceAndOnlyForItsJSON(t *testing.T) {
	var c Cache
	log := logAt(1, minJSON)

	taken := func(key string, bytes int) bool {
		_, ok := c.TakeState(key, logAt(1, bytes).State.State)
		return ok
	}

	c.Put("k", 0, log, State{1, 100})
	assert.Equal(t, taken("other", minJSON), false)
	assert.Equal(t, taken("k", minJSON), true)
	assert.Equal(t, taken("k", minJSON), false)

	c.Put("k", 1, log, State{1, 100})
	assert.Equal(t, taken("k", minJSON+1), false)
	assert.Equal(t, c.stateBytes, 0)
}

func TestDecodedStatesAreBounded(t *testing.T) {
	var c Cache
	keys := map[string]bool{}

	for i := range 5000 {
		key, log := fmt.Sprint(i*i%1777), logAt(1, 20_000)
		if i%3 == 0 {
			c.TakeState(key, log.State.State)
		}

		c.Put(key, 0, log, State{1, 100_000})
		keys[key] = true

		young, old := c.decodedBytes(keys)
		if young != c.stateBytes || max(young, old) > maxStateBytes {
			t.Fatalf("got %d and %d bytes, counted as %d", young, old, c.stateBytes)
		}
	}
}

func (c *Cache) decodedBytes(keys map[string]bool) (young, old int) {
	for key := range keys {
		switch h := c.heads.Peek(key); {
		case h == nil:
		case h.generation == c.heads.Generation():
			young += h.decoded.Bytes
		default:
			old += h.decoded.Bytes
		}
	}

	return young, old
}
