package fold_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/callctx"
)

// A turn is kept after a conflict, for the retry. If no retry follows, the other writers must not wait for it.
func TestACallThatGivesUpReleasesItsTurn(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		released := 0
		take := func(_, _ time.Duration) func() {
			return func() { released++ }
		}

		s := &store{onWrite: inTurn([]error{conflict})}
		s.onRead = func(int) error {
			callctx.WriterOf(s.contexts[0]).Take(take)
			return nil
		}

		_, err := call(t, s, 0, "a")

		assert.ErrorIs(t, err, conflict)
		assert.Equal(t, released, 1)
	})
}

func TestAReadKnowsWhetherItFollowsAConflict(t *testing.T) {
	t.Parallel()
	var conflicted []bool
	s := noting(func(ctx context.Context) error {
		conflicted = append(conflicted, callctx.WriterOf(ctx).Conflicted())
		return nil
	})
	s.onWrite = inTurn([]error{conflict, lost})

	assert.NoError(t, assert.Err(call(t, s, 2, "a")))
	assert.EqualSlices(t, conflicted, []bool{false, true, false})
}

func TestATurnIsReleasedBeforeAConfirmation(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		var events []string
		s := noting(func(ctx context.Context) error {
			callctx.WriterOf(ctx).Take(func(_, _ time.Duration) func() {
				return func() { events = append(events, "release") }
			})
			callctx.ConfirmLater(ctx, func(context.Context) error {
				events = append(events, "confirm")
				return nil
			})
			return nil
		})

		assert.NoError(t, assert.Err(call(t, s, 0, "bad")))
		assert.EqualSlices(t, events, []string{"release", "confirm"})
	})
}
