package callctx_test

import (
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/callctx"
)

func TestARoundHearsOnlyOfConflictsThatATurnCanPrevent(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		w := &callctx.Writer{Context: t.Context()}
		var heard []bool
		left := 0

		for _, attempt := range []time.Duration{time.Second, time.Second + 1, 0, 0} {
			w.Join(func(conflicted bool, _ time.Duration) func() {
				heard = append(heard, conflicted)
				return func() { left++ }
			})
			time.Sleep(attempt)
			w.End(true)
		}

		assert.EqualSlices(t, heard, []bool{false, true, false, true})
		assert.Equal(t, left, 4)
	})
}
