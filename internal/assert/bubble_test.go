package assert_test

import (
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
)

func TestBubblesAreParallelAndVirtual(t *testing.T) {
	t.Parallel()

	var steps []string
	t.Cleanup(func() { assert.EqualSlices(t, steps, []string{"parent", "2000-01-01"}) })

	// A parallel subtest waits until its parent returns.
	assert.RunInBubble(t, "subtest", func(*testing.T) {
		steps = append(steps, time.Now().UTC().Format(time.DateOnly))
	})
	steps = append(steps, "parent")
}
