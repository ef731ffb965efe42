package heads

import (
	"fmt"
	"testing"

	"github.com/goferry/goferry/backends"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/lastwrite"
	"github.com/goferry/goferry/internal/service/envelope"
)

// maxHead is the size of the largest head that is cached.
const maxHead = maxBytes / lastwrite.MinEntries

// headsPerGeneration is how many heads of the largest size fit into a generation.
const headsPerGeneration = maxBytes / maxHead

// largest is a log whose head has the largest size that is cached, under a key of four bytes.
var largest = logAt(1, maxHead-headOverhead-4)

// putLargest caches n heads of the largest size, under keys that start with the letter prefix.
func (c *Cache) putLargest(prefix rune, n int) {
	for i := range n {
		c.Put(fmt.Sprintf("%c%03d", prefix, i), 0, largest, State{})
	}
}

func TestTakeReturnsTheStoredHeadWithoutEntries(t *testing.T) {
	var c Cache
	stored := envelope.Log{
		State: envelope.Head{Version: 2, State: "7", Start: 1},
		First: 3,
		Len:   5,
		Fence: 9,
		Marks: []backends.Mark{{View: "mail", Shown: 4}},
	}
	c.Put("k", 8, stored, State{})
	assert.Equal(t, c.has("other"), false)

	log, ok := c.Take("k", []string{"new"}, AnyEpoch)
	assert.Equal(t, ok, true)
	assert.Equal(t, log.State, stored.State)
	assert.Equal(t, log.First, 3)
	assert.Equal(t, log.Len, 5)
	assert.Equal(t, log.Fence, 9)
	assert.EqualSlices(t, log.Marks, stored.Marks)

	_, found := log.Find("new")
	assert.Equal(t, found, false)
}

func TestTheKeyTheStateAndTheCheckpointsCountTowardsTheLargestHead(t *testing.T) {
	for _, test := range []struct {
		key          string
		state, marks int
		want         bool
	}{
		{"k", maxHead - headOverhead - 1, 0, true},
		{"k", maxHead - headOverhead, 0, false},
		{"kk", maxHead - headOverhead - 1, 0, false},
		{"k", maxHead - headOverhead - 1 - 2*checkpointOverhead, 2, true},
		{"k", maxHead - headOverhead - 2*checkpointOverhead, 2, false},
	} {
		var c Cache
		log := logAt(1, test.state)
		log.Marks = make([]backends.Mark, test.marks)

		c.Put(test.key, 0, log, State{})
		if got := c.has(test.key); got != test.want {
			t.Errorf("%+v: cached is %v", test, got)
		}
	}
}

func TestAHeadStaysUntilTheNextGenerationIsFull(t *testing.T) {
	var c Cache
	c.putLargest('a', headsPerGeneration)
	c.putLargest('b', headsPerGeneration)
	assert.Equal(t, c.has("a000"), true)

	c.putLargest('c', 1)
	assert.Equal(t, c.has("a001"), false)
	assert.Equal(t, c.has("b000"), true)
	assert.Equal(t, c.has("c000"), true)
}

func TestReplacedAndForgottenHeadsDisplaceNoOthers(t *testing.T) {
	var c Cache
	c.putLargest('a', 1)

	for range 3 * headsPerGeneration {
		c.putLargest('b', 1)
		c.putLargest('c', 1)
		c.Forget("c000")
	}
	assert.Equal(t, c.has("a000"), true)
}

func TestForgetRemovesAHeadFromEitherGeneration(t *testing.T) {
	var c Cache
	c.putLargest('a', headsPerGeneration)
	c.putLargest('b', 2)
	c.Put("a001", 1, logAt(2, 1), State{}) // The old head must not come back when this one is forgotten.

	for _, key := range []string{"a000", "a001", "b000", "unknown"} {
		c.Forget(key)
		assert.Equal(t, c.has(key), false)
	}
	assert.Equal(t, c.has("a002"), true)
	assert.Equal(t, c.has("b001"), true)
}

func TestAnotherWriterIsNoticedInTheOldGeneration(t *testing.T) {
	var c Cache
	c.putLargest('a', headsPerGeneration+1)

	c.Put("a000", 5, logAt(6, 1), State{})
	assert.Equal(t, c.has("a000"), false)
}

func TestANilCacheHasNoStates(t *testing.T) {
	var c *Cache
	c.Forget("k")

	_, ok := c.TakeState("k", largest.State.State)
	assert.Equal(t, ok, false)
	assert.Equal(t, c.WantsState("k", largest.State.State), false)
}

func TestAStateIsWantedIfItsKeyIsCachedAndItIsNotTiny(t *testing.T) {
	var c Cache
	c.Put("k", 0, logAt(1, 1), State{})

	assert.Equal(t, c.WantsState("k", logAt(1, minJSON).State.State), true)
	assert.Equal(t, c.WantsState("k", logAt(1, minJSON-1).State.State), false)
	assert.Equal(t, c.WantsState("other", logAt(1, minJSON).State.State), false)
}

func TestAStateIsWantedOnlyIfItsEstimateFits(t *testing.T) {
	var c Cache
	c.Put("k", 0, logAt(1, 1), State{Value: 1, Bytes: maxStateBytes - decodedSizeFactor*minJSON})

	assert.Equal(t, c.WantsState("k", logAt(1, minJSON).State.State), true)
	assert.Equal(t, c.WantsState("k", logAt(1, minJSON+1).State.State), false)
}

func TestAStateBeyondTheBudgetIsDroppedButItsHeadStays(t *testing.T) {
	var c Cache
	log := logAt(1, minJSON)
	c.Put("first", 0, log, State{Value: "first", Bytes: maxStateBytes - 1})
	c.Put("fits", 0, log, State{Value: "fits", Bytes: 1})
	c.Put("beyond", 0, log, State{Value: "beyond", Bytes: 1})

	_, ok := c.TakeState("beyond", log.State.State)
	assert.Equal(t, ok, false)
	assert.Equal(t, c.has("beyond"), true)

	value, ok := c.TakeState("fits", log.State.State)
	assert.Equal(t, ok, true)
	assert.Equal(t, value, "fits")
}

func TestAStateThatLeavesFreesItsBudget(t *testing.T) {
	log := logAt(1, minJSON)

	for name, remove := range map[string]func(*Cache){
		"taken":     func(c *Cache) { c.TakeState("k", log.State.State) },
		"forgotten": func(c *Cache) { c.Forget("k") },
		"replaced":  func(c *Cache) { c.Put("k", 1, log, State{}) },
		"aged":      func(c *Cache) { c.putLargest('a', headsPerGeneration) },
	} {
		t.Run(name, func(t *testing.T) {
			var c Cache
			c.Put("other", 0, log, State{})
			c.Put("k", 0, log, State{Value: 1, Bytes: maxStateBytes})
			assert.Equal(t, c.WantsState("other", log.State.State), false)

			remove(&c)
			assert.Equal(t, c.WantsState("other", log.State.State), true)
		})
	}
}

func TestTakingAnOldStateFreesNoneOfTheYoungBudget(t *testing.T) {
	var c Cache
	log := logAt(1, minJSON)
	c.Put("old", 0, log, State{Value: "old", Bytes: maxStateBytes})
	c.putLargest('a', headsPerGeneration)
	c.Put("young", 0, log, State{Value: "young", Bytes: maxStateBytes})

	value, ok := c.TakeState("old", log.State.State)
	assert.Equal(t, ok, true)
	assert.Equal(t, value, "old")
	assert.Equal(t, c.WantsState("young", log.State.State), false)
}

func TestAStateIsNotReturnedForOtherJSONOfTheSameLength(t *testing.T) {
	var c Cache
	log := logAt(1, minJSON)
	c.Put("k", 0, log, State{Value: 1, Bytes: 1})

	_, ok := c.TakeState("k", "2"+log.State.State[1:])
	assert.Equal(t, ok, false)

	_, ok = c.TakeState("k", log.State.State)
	assert.Equal(t, ok, false)
}
