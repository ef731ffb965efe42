package proxy

import (
	"math/rand/v2"
	"sync/atomic"
)

// Only returns a judge that gives verdict on the pieces of one side, and passes those of the other.
func Only(who From, verdict Verdict) func(From) Verdict {
	return func(from From) Verdict {
		if from == who {
			return verdict
		}
		return Pass
	}
}

// Cutter returns a judge that cuts connections at random: after a cut it passes fewer than most
// pieces until the next. It counts the cuts in cuts.
func Cutter(random *rand.Rand, most int, cuts *atomic.Int64) func(From) Verdict {
	left := 1 + random.IntN(most)
	return func(From) Verdict {
		if left--; left > 0 {
			return Pass
		}
		left = 1 + random.IntN(most)
		cuts.Add(1)
		return Cut
	}
}
