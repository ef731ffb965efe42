package callctx_test

import (
	"testing"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/callctx"
)

type countingPlace struct{ left int }

func (p *countingPlace) Leave() { p.left++ }

func TestARoundHearsOnlyOfConflictsThatATurnCanPrevent(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		w := &callctx.Writer{Context: t.Context()}
		var heard []bool
		var place countingPlace

		for _, attempt := range []time.Duration{time.Second, time.Second + 1, 0, 0} {
			w.Join(func(conflicted bool, _ time.Duration) callctx.Place {
				heard = append(heard, conflicted)
				return &place
			})
			time.Sleep(attempt)
			w.End(true)
		}

		assert.EqualSlices(t, heard, []bool{false, true, false, true})
		assert.Equal(t, place.left, 4)
	})
}
