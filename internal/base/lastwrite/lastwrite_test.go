package lastwrite_test

import (
	"fmt"
	"testing"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/lastwrite"
)

type (
	cache = lastwrite.Cache[int, string]
	write = lastwrite.Write[int, string]
)

const (
	largest    = 10
	generation = largest * lastwrite.MinEntries
)

func take(c *cache, key string) string {
	value, ok := c.Take(key)
	if !ok {
		return "none"
	}
	return value
}

// fill puts n entries of the largest size.
func fill(c *cache, prefix string, n int) {
	for i := range n {
		c.Put(fmt.Sprint(prefix, i), write{Value: prefix, Bytes: largest}, generation)
	}
}

func TestAKeyGuessesUnlessThatWouldHaveBeenWrongLastTime(t *testing.T) {
	var c cache
	for _, step := range []struct {
		write write
		want  string
	}{
		{write{Value: "first", Replaced: 1, Fence: 2}, "first"},
		{write{Value: "after another writer", Replaced: 3, Fence: 4}, "none"},
		{write{Value: "alone again", Replaced: 4, Fence: 5}, "alone again"},
		{write{Value: "a duplicate", Replaced: 5, Fence: 6, NeededRead: true}, "none"},
		{write{Value: "no duplicate", Replaced: 6, Fence: 7}, "no duplicate"},
	} {
		c.Put("k", step.write, generation)
		assert.Equal(t, take(&c, "k"), step.want)
		assert.Equal(t, take(&c, "k"), "none")
		assert.Equal(t, *c.Peek("k"), step.write.Value)
	}
}

func TestAnEntryStaysUntilTheNextGenerationIsFull(t *testing.T) {
	var c cache
	fill(&c, "a", lastwrite.MinEntries)
	for range 3 {
		fill(&c, "b", lastwrite.MinEntries) // Replaced entries free their room.
	}
	assert.Equal(t, take(&c, "a0"), "a")
	assert.Equal(t, c.Generation(), 2)

	fill(&c, "c", 1)
	assert.Equal(t, take(&c, "a1"), "none")
	assert.Equal(t, take(&c, "b0"), "b")
}

func TestATooLargeValueRemovesItsKeyFromEitherGeneration(t *testing.T) {
	var c cache
	fill(&c, "old", lastwrite.MinEntries)
	fill(&c, "young", 1)

	for _, key := range []string{"old0", "young0"} {
		c.Put(key, write{Bytes: largest + 1}, generation)
		assert.Equal(t, c.Peek(key), nil)
	}
}

func TestOnlyWritesToCachedKeysCalmACache(t *testing.T) {
	var c cache
	c.Put("k", write{}, generation)
	c.Put("k", write{NeededRead: true}, generation)
	assert.Equal(t, c.Calm(), true)

	c.Put("k", write{Replaced: 1}, generation)
	fill(&c, "new", lastwrite.CalmWrites)
	fill(&c, "new", lastwrite.CalmWrites-1)
	assert.Equal(t, c.Calm(), false)

	fill(&c, "new", 1)
	assert.Equal(t, c.Calm(), true)
}
