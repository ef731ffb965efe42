package ferry_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/goferry/goferry/failure"
	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
)

// openRanked makes a port whose inputs have their second character as their rank: "a2x" has the rank 2.
func openRanked(t *testing.T, cfg ferry.Config) *port {
	p := open(t, cfg)
	p.WithRank(func(input string) int64 { return int64(input[1] - '0') })
	return p
}

func TestOrderByRank_QueuedInputs(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := openRanked(t, ferry.Config{MaxBatch: 3})

		p.submit("k9", "k1a", "k2b", "k0c", "k1d", "k2e")
		p.land("k")
		p.submit("k0late")
		p.landAll()

		p.wantLog("k9", "k0c k1a k1d", "k0late k2b k2e")
	})
}

func TestOrderByRank_ALightInputDoesNotOvertakeALowerRank(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := openRanked(t, ferry.Config{MaxWeight: 10})

		p.submit("k9", "k3*1", "k2*6", "k1*6")
		p.landAll()

		p.wantLog("k9", "k1*6", "k2*6 k3*1")
	})
}

func TestOrderByRank_AWithdrawnInputIsNotSent(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := openRanked(t, ferry.Config{})
		p.submit("k9", "k3", "k2")

		p.submit("k1").cancel()
		p.landAll()

		p.wantLog("k9", "k2 k3")
	})
}

func TestOrderByRank_LingerCountsFromTheOldestInput(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := openRanked(t, ferry.Config{Linger: time.Second})
		p.submit("k9")
		pass(time.Second)

		p.submit("k5")
		pass(time.Second)
		p.submit("k1")
		assert.Equal(t, p.Stats().OldestWait, time.Second)
		p.land("k")

		p.wantOut("k1 k5")
		p.landAll()
	})
}

// Inserting these inputs into a sorted list would take 20 billion steps, and the test would time out.
func TestOrderByRank_ALargeBacklogInReverseOrder(t *testing.T) {
	t.Parallel()
	const backlog = 200_000
	var sent []int
	f := openPerKey(t, ferry.Config{MaxQueued: -1, MaxQueuedPerKey: -1}, func(int) int { return 1 },
		func(_ context.Context, _ int, inputs []int) ([]int, error) {
			sent = append(sent, inputs...)
			return inputs, nil
		}).WithRank(func(n int) int64 { return int64(n) })
	inputs := upTo(backlog)
	slices.Reverse(inputs)

	outs, errs := f.SubmitAll(t.Context(), inputs)

	assert.Must(t, errors.Join(errs...))
	assert.Equal(t, slices.Equal(outs, inputs), true)
	assert.Equal(t, slices.Equal(sent, upTo(backlog)), true)
}

func TestAPanicInRankFailsOnlyItsInput(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		p := openRanked(t, ferry.Config{})

		err := p.submit("k").err()
		valid := p.submit("k1")
		p.landAll()

		_, panicked := errors.AsType[*failure.PanicError](err)
		assert.Equal(t, panicked && ferry.NotSent(err), true)
		valid.wantAnswer(t)
	})
}
