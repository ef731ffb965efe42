package ferry_test

import (
	"context"
	"testing"
	"time"

	"github.com/goferry/goferry/ferry"
	"github.com/goferry/goferry/internal/assert"
	"github.com/goferry/goferry/internal/base/callctx"
)

// tellingFerry returns a ferry whose calls report their outputs in advance after commitTime, and then hang until the
// test ends.
func tellingFerry(t *testing.T, stallAfter, commitTime time.Duration) *ferry.Ferry[string, string, string] {
	cfg := ferry.Config{StallAfter: stallAfter, BatchTimeout: -1}
	return openPerKey(t, cfg, keyOf, func(ctx context.Context, _ string, inputs []string) ([]string, error) {
		time.Sleep(commitTime)
		progress, _ := callctx.CallProgressOf(ctx)
		progress.Tell(func(input string) (string, bool) { return "told " + input, true })

		<-t.Context().Done()
		return inputs, nil
	})
}

func TestProvisionalAnswersComeShortlyBeforeTheDeadline(t *testing.T) {
	t.Parallel()
	tests := map[string]struct{ timeout, commitTime, want time.Duration }{
		"a twentieth of a short time":         {time.Second, 0, 950 * ms},
		"at most a quarter of a second":       {time.Minute, 0, time.Minute - 250*ms},
		"a millisecond if the commit is late": {40 * ms, 38*ms + ms/2, 39 * ms},
	}
	for name, tt := range tests {
		assert.RunInBubble(t, name, func(t *testing.T) {
			f := tellingFerry(t, time.Second, tt.commitTime)
			ctx, cancel := context.WithTimeout(t.Context(), tt.timeout)
			defer cancel()
			began := time.Now()

			outs, _ := f.SubmitAll(ctx, []string{"a", "b"})

			assert.EqualSlices(t, outs, []string{"told a", "told b"})
			assert.Equal(t, time.Since(began), tt.want)
		})
	}
}

func TestThereIsNoProvisionalAnswerWithoutStallAfter(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := tellingFerry(t, 0, 0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		assert.ErrorIs(t, assert.Err(f.Submit(ctx, "a")), context.DeadlineExceeded)
	})
}

func TestACallerThatCancelsGetsNoProvisionalAnswer(t *testing.T) {
	assert.InBubble(t, func(t *testing.T) {
		f := tellingFerry(t, time.Second, 0)
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Minute, cancel)

		assert.ErrorIs(t, assert.Err(f.Submit(ctx, "a")), context.Canceled)
	})
}
