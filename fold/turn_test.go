package fold_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/pipeline/callctx"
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
