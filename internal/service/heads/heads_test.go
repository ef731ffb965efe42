package heads

import (
	"fmt"
	"strings"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/service/envelope"
)

func logAt(fence backends.Fence, bytes int) envelope.Log {
	return envelope.Log{Fence: fence, Len: 1, State: envelope.Head{State: envelope.JSON(strings.Repeat("1", bytes))}}
}

func (c *Cache) has(key string) bool {
	_, ok := c.Take(key, nil, AnyEpoch)
	return ok
}

func TestOnlyTheSoleWriterGuesses(t *testing.T) {
	var c Cache
	for _, commit := range []struct {
		read, stored backends.Fence
		want         bool
	}{{0, 1, true}, {1, 2, true}, {5, 6, false}, {8, 9, false}, {9, 10, true}} {
		c.Put("k", commit.read, logAt(commit.stored, 1), State{})
		assert.Equal(t, c.has("k"), commit.want)
		assert.Equal(t, c.has("k"), false)
	}
}

func TestBounds(t *testing.T) {
	var c Cache
	c.Put("large", 0, logAt(1, 1), State{})
	c.Put("large", 1, logAt(2, maxHead), State{})
	assert.Equal(t, c.has("large"), false)
	const keys, bytes = 1000, 50_000
	for i := range keys {
		c.Put(fmt.Sprint(i), 0, logAt(1, bytes), State{})
	}

	kept := 0
	for i := range keys {
		if c.heads.Peek(fmt.Sprint(i)) != nil {
			kept += bytes
		}
	}
	if kept > 2*maxBytes || kept < maxBytes*9/10 || !c.has(fmt.Sprint(keys-1)) {
		t.Errorf("the cache has %d bytes, or lacks the latest head", kept)
	}
}

func TestAHeadIsTakenOnlyFromItsEpochOn(t *testing.T) {
	var c Cache
	c.Put("other", 0, logAt(1, 1), State{})
	before := c.Epoch()
	c.Put("k", 0, logAt(2, 1), State{})

	takes := func(key string, maxEpoch uint64) bool {
		_, ok := c.Take(key, nil, maxEpoch)
		return ok
	}
	assert.Equal(t, takes("other", 0), false)
	assert.Equal(t, takes("other", before), true)
	assert.Equal(t, takes("k", before), false)
	assert.Equal(t, takes("k", c.Epoch()), true)
	assert.Equal(t, (*Cache)(nil).Epoch(), 0)
}
